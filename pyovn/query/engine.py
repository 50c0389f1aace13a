"""Memoized queries: reads are recorded, and a change propagates to the queries that depend on it until an answer stays
the same.

A query is a plain function of an engine and of plain values (references of rows, names). It must depend on nothing but
its arguments and the values that it reads through the engine, and must change nothing. The work after a change is
proportional to the number of queries affected, not to the size of the network.

    @query
    def port_name(db: Engine, port: str) -> str:
        row = db.get(LogicalSwitchPort, port)
        return row.name if row else ""

    def ports_by_peer(db: Engine, port: str) -> Iterator[tuple[str, str]]:
        row = db.get(LogicalSwitchPort, port)
        if row and "router-port" in row.options:
            yield row.options["router-port"], port

    PEERS = index((LogicalSwitchPort, ports_by_peer))         # PEERS(db, "lrp0") -> the ports that name it
    FLOWS = each((LogicalSwitchPort, port_flows), (LogicalSwitch, switch_flows))

    db = Engine()
    db.feed(nb.take_changes())                                # rows of several databases may be fed to one engine
    port_name(db, port)                                       # computed once, and again only if an input changed
    gained, lost = db.take(FLOWS)                             # the changes of the collection since the last call
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Iterable
from heapq import heappop
from itertools import groupby
from operator import attrgetter
from types import GeneratorType
from typing import Any, Concatenate, Final, Generic, ParamSpec, TypeVar, overload

from pyovn.core.failure import log_skipped, place_of
from pyovn.query._column_index import Buckets, changed_keys, join, keys_of, leave
from pyovn.query.cell import CLEAN, DEAD, DIRTY, FAILED, SUSPECT, Cell, invalidate
from pyovn.query.declared import DEFERRED, Change, Cross, Declared, Difference, Each, Index, Some
from pyovn.query.live import Live

T = TypeVar("T")
I = TypeVar("I")  # noqa: E741 - item
K = TypeVar("K", bound=Hashable)
V = TypeVar("V", bound=Hashable)
P = ParamSpec("P")
R = TypeVar("R")

IDLE: Final = float("inf")

LAST_PROMPT: Final = float(DEFERRED - 1)
"""The highest order of a collection that is not deferred."""

PAIRS_A_UNIT = 16
"""For sizing slices of work: this many pairs of a cross product take about as long as one query for one item."""
MIN_ASKED = 100


class Query(Generic[P, R]):
    """A memoized function; called like the function itself."""

    def __init__(self, function: Callable[Concatenate[Engine, P], R]) -> None:
        self.function = function
        self._head: tuple[Any, ...] = (function,)

    def __call__(self, db: Engine, *args: P.args, **kwargs: P.kwargs) -> R:
        """The query's result, from the cache if none of its inputs has changed."""
        assert not kwargs, "a query's arguments are its key: positional"
        return db._answer(self._head + args)  # type: ignore[no-any-return]


_PROJECTIONS: Final[set[Callable[..., Any]]] = set()
"""Functions that read nothing but rows."""


def projection(function: Callable[Concatenate[Engine, P], R]) -> Query[P, R]:
    """A query that reads rows (`get`, `every`, `find`) and nothing else, such as a few columns of a large row.

    It is recomputed as soon as a row has changed, and its readers are invalidated only if the result differs. So a
    change in other columns of the row costs nothing, even if thousands of queries read the projection.
    """
    _PROJECTIONS.add(function)
    return Query(function)


def query(function: Callable[Concatenate[Engine, P], R]) -> Query[P, R]:
    """Turn a plain function of an engine and hashable values into a memoized query.

    A generator's output is cached as a tuple.
    """
    return Query(function)


def _noted(error: Exception) -> Exception:
    """The error with a note of where it was raised, and without its traceback, which would keep the stack
    frames alive.
    """
    if not getattr(error, "__notes__", None):
        error.add_note(place_of(error))
    return error.with_traceback(None)


def _left_out(live: Live, unit: Cell, error: Exception) -> tuple[()]:
    """Log that a collection's query failed for one item, and return no answers.

    The query runs again when an input changes.
    """
    unit.state = CLEAN
    function, item = unit.key
    source = next(source for source, of in live.declared.parts if of is function)
    table = source.table if isinstance(source, Some) else source
    name = getattr(table, "__table__", None) or getattr(table, "__name__", "")
    log_skipped(f"{function.__name__} of {name} {item}".replace("  ", " "), error, error.__notes__[0])
    return ()


class Engine:
    """Holds the rows, the cached answers of queries, and the dependencies between them."""

    def __init__(self) -> None:
        self._rows: dict[type[Any], dict[str, Any]] = {}
        self._indexes: dict[type[Any], dict[str, Buckets]] = {}
        self.cells: dict[tuple[Any, ...], Cell] = {}
        """The cells of rows, index buckets and answers, by key."""
        self.reading: dict[Cell, None] | None = None
        """The cells that the running query has read so far."""
        self._live_of: dict[Declared, Live] = {}
        self._pending_collections: list[tuple[int, Live]] = []
        """The collections with pending work, as a heap in order of declaration."""
        self._followers: dict[Any, list[tuple[Live, int]]] = {}
        """For each source, the collections that run a query for each of its items, as (collection, index into its
        `parts`).
        """
        self._tested: dict[type[Any], list[Some]] = {}
        """The filtered sources (`some`) of each table."""
        self._projected: list[Cell] = []
        """The cells of `projection` queries that must be recomputed, because a row that they read has changed."""
        self._unread: list[Cell] = []
        """Cells that lost a reader, perhaps their last one."""
        self._asked: list[Cell] = []
        """The cells of queries with arguments that were first called from outside the engine. `_note_asked` drops
        outdated ones.
        """
        self._max_asked = MIN_ASKED
        self.on_run: Callable[[Callable[..., Any], tuple[Any, ...]], None] | None = None
        """Called for every query that runs, with its arguments: for tests and statistics."""
        self.on_loss: Callable[[Callable[..., Any]], None] | None = None
        """A statistics hook, called with a collection's query function whenever one of its items is removed."""
        self.revision = 0
        """A counter that grows whenever rows are fed."""
        self.reads = 0
        """The number of reads by queries, counting each run: for tests."""
        self.looks = 0
        """The number of times that a collection's query for one item was checked for changes."""

    # Feeding row changes into the engine

    def feed(self, changes: Iterable[Change]) -> None:
        """Apply changes of rows and mark the queries that depend on them.

        Nothing is recomputed until a result is read.
        """
        assert self.reading is None, "a query changes nothing"
        for table, run in groupby(changes, attrgetter("table")):
            self.revision += 1
            self._feed_table(table, run)

    def _feed_table(self, table: type[Any], changes: Iterable[Change]) -> None:
        rows = self._rows.setdefault(table, {})
        indexes = self._indexes.get(table)
        tested = self._tested.get(table, ())
        for change in changes:
            ref = change.uuid
            new = change.new
            old = rows.get(ref)
            if new is None:
                rows.pop(ref, None)
            else:
                rows[ref] = new
            if indexes:
                self._reindex(table, ref, old, new)
            self._touch((table, ref))
            if (old is None) is not (new is None):
                self._touch((table,))
                self._enter_or_leave(table, ref, new is not None)
            for source in tested:
                passes = new is not None and source.test(new)
                if passes is not (old is not None and source.test(old)):
                    self._enter_or_leave(source, ref, passes)

    def _enter_or_leave(self, source: Any, item: Any, entered: bool) -> None:
        for live, part in self._followers.get(source, ()):
            self._pass_on(live, part, item, entered)

    def _reindex(self, table: type[Any], ref: str, old: Any, new: Any) -> None:
        for column, buckets in self._indexes[table].items():
            gone, come = changed_keys(column, old, new)
            for key in gone:
                leave(buckets, key, ref)
                self._touch((table, column, key))
            for key in come:
                join(buckets, key, ref)
                self._touch((table, column, key))

    def _touch(self, key: tuple[Any, ...]) -> None:
        cell = self.cells.get(key)
        if cell is not None:
            cell.value = None
            self._projected += invalidate(cell, _PROJECTIONS)

    def _project(self) -> None:
        """Recomputes projections of changed rows, and invalidates their readers if the result differs."""
        projected, self._projected = self._projected, []
        for cell in projected:
            if cell.state == DIRTY:
                before, cell.value = cell.value, self._run(cell)
                if cell.value != before:
                    invalidate(cell)

    def sources(self) -> set[type[Any]]:
        """The tables that queries have read, or that are the source of a collection. For tests and statistics."""
        followed = (source.table if isinstance(source, Some) else source for source in self._followers)
        return {source for source in (*(key[0] for key in self.cells), *followed) if isinstance(source, type)}

    def _pass_on(self, live: Live, part: int, item: Any, entered: bool) -> None:
        if entered:
            live.gain_source(part, item)
            return
        unit = live.lose_source(part, item)
        if self.on_loss is not None:
            self.on_loss(unit.key[0])
        self._forget_reads(unit)
        for answer in unit.value or ():
            self._decref(live, answer)

    # Reading rows and indexes, from within queries

    def get(self, table: type[T], ref: str) -> T | None:
        """The row, or None if it does not exist."""
        reading = self.reading
        if reading is not None:
            key: tuple[Any, ...] = table, ref
            cell = self.cells.get(key)
            reading[self._new_cell(key) if cell is None else cell] = None
        rows = self._rows.get(table)
        return None if rows is None else rows.get(ref)

    def every(self, table: type[Any]) -> tuple[str, ...]:
        """The UUIDs of all rows of a table, sorted.

        Readers are rerun when rows are inserted or deleted, but not when they are modified.
        """
        return self._sorted((table,), self.cells.get((table,)), self._rows.get(table, ()))

    def find(self, table: type[Any], column: str, value: Hashable) -> tuple[str, ...]:
        """The sorted UUIDs of the rows whose `column` equals `value`, or contains it as a set element or a (key, value)
        pair of a map.
        """
        key: tuple[Any, ...] = table, column, value
        cell = self.cells.get(key)
        if cell is not None and cell.value is not None and self.reading is not None:
            self.reading[cell] = None
            return cell.value  # type: ignore[no-any-return]
        return self._sorted(key, cell, self._buckets(table, column).get(value, ()))

    def _buckets(self, table: type[Any], column: str) -> Buckets:
        """The index of a column, built on first use."""
        indexes = self._indexes.setdefault(table, {})
        buckets = indexes.get(column)
        if buckets is None:
            buckets = indexes[column] = {}
            for ref, row in self._rows.get(table, {}).items():
                for key in keys_of(getattr(row, column)):
                    join(buckets, key, ref)
        return buckets

    def referrers(self, table: type[Any], column: str, ref: Hashable) -> tuple[str, ...]:
        """`referrers(LogicalSwitch, "ports", ref)`: the rows whose reference column names `ref`."""
        return self.find(table, column, ref)

    def bucket(self, declared: Index[K, V], key: K) -> tuple[V, ...]:
        """The values of an index under `key`, sorted."""
        live = self._live_of.get(declared) or self._live(declared)
        restless = self._pending_collections
        if restless and restless[0][0] <= declared.order:
            self._settle(declared.order)
        where: tuple[Any, ...] = declared, key
        cell = self.cells.get(where)
        if cell is not None and cell.value is not None and self.reading is not None:
            self.reading[cell] = None
            return cell.value  # type: ignore[no-any-return]
        assert live.buckets is not None
        live.is_read = True
        return self._sorted(where, cell, live.buckets.get(key, ()))

    def _sorted(self, key: tuple[Any, ...], cell: Cell | None, members: Collection[Any]) -> tuple[Any, ...]:
        """The values under `key`, sorted; cached until they change, because many queries may read them."""
        value = tuple(sorted(members)) if len(members) > 1 else tuple(members)
        if self.reading is not None:
            cell = cell or self._new_cell(key)
            cell.value = value
            self.reading[cell] = None
        return value

    def _new_cell(self, key: tuple[Any, ...]) -> Cell:
        cell = self.cells[key] = Cell(key)
        return cell

    def answer(self, function: Callable[..., Any], args: tuple[Any, ...]) -> Any:
        """The result of `function(self, *args)`, computed if the cached one is outdated.

        Raises the query's exception if it failed.
        """
        return self._answer((function, *args))

    def _answer(self, key: tuple[Any, ...]) -> Any:
        if self.reading is None:
            self._settle_all(LAST_PROMPT)
        cell = self.cells.get(key)
        if cell is None:
            cell = self.cells[key] = Cell(key, DIRTY)
            if self.reading is None and len(key) > 1:
                self._note_asked(cell)
        if self.reading is not None:
            self.reading[cell] = None
        if cell.state > CLEAN:
            self._refresh(cell)
        if cell.state == FAILED:
            # Re-raise, so that the queries that read a failed query fail too. The collection then skips the results for
            # that item.
            raise cell.value.with_traceback(None)
        return cell.value

    def _note_asked(self, cell: Cell) -> None:
        """Record the cell of a query that was called from outside the engine.

        Outdated cells of this kind are dropped periodically, since their rows may be gone. A result for a row that was
        already gone never becomes outdated, so the oldest are dropped too if the results outnumber the rows.
        """
        if len(self._asked) >= self._max_asked:
            self._unread += [each for each in self._asked if each.state > CLEAN]
            valid = [each for each in self._asked if each.state in (CLEAN, FAILED)]
            most = MIN_ASKED + sum(len(rows) for rows in self._rows.values())
            self._unread += valid[:-most]
            self._asked = valid[-most:]
            self._max_asked = 2 * len(self._asked) + MIN_ASKED
        self._asked.append(cell)

    # Recomputing outdated cells

    def _refresh(self, cell: Cell) -> None:
        """Bring a cell up to date: check its inputs in the order they were read, and recompute only if one
        has changed.
        """
        if cell.state == SUSPECT:
            for read in cell.reads:
                if read.state > CLEAN:
                    self._refresh(read)
                if cell.state == DIRTY:
                    break
            else:
                cell.state = FAILED if isinstance(cell.value, Exception) else CLEAN
                return
        value = self._run(cell)
        if value != cell.value:
            cell.value = value
            for reader in cell.readers:
                reader.state = DIRTY

    def _run(self, cell: Cell) -> Any:
        """Run a cell's query and record its reads. Returns the result, or the exception if the query failed."""
        key = cell.key
        outer, self.reading = self.reading, {}
        state = CLEAN
        try:
            value = key[0](self, key[1]) if len(key) == 2 else key[0](self, *key[1:])
            if type(value) is GeneratorType:
                value = tuple(value)
        except Exception as error:
            state = FAILED
            value = _noted(error)
        finally:
            reads = tuple(self.reading)
            self.reading = outer
        if self.on_run is not None:
            self.reads += len(reads)
            self.on_run(key[0], key[1:])
        cell.state = state
        if reads != cell.reads:
            self._record_reads(cell, reads)
        return value

    def _record_reads(self, cell: Cell, reads: tuple[Cell, ...]) -> None:
        before, cell.reads = cell.reads, reads
        assert cell not in reads, "a query that reads itself"
        assert cell.key[0] not in _PROJECTIONS or all(isinstance(read.key[0], type) for read in reads), (
            "a projection reads rows only"
        )
        if not before:
            alone: tuple[Cell, ...] = (cell,)
            for read in reads:
                if read.readers:
                    read.add_reader(cell)
                else:
                    read.readers = alone
            return
        known = set(before)
        for read in reads:
            if read not in known:
                read.add_reader(cell)
        for read in known.difference(reads):
            self._lose_reader(read, cell)

    def _lose_reader(self, read: Cell, reader: Cell) -> None:
        read.remove_reader(reader)
        if not read.readers:
            self._unread.append(read)

    def _forget_reads(self, cell: Cell) -> None:
        for read in cell.reads:
            self._lose_reader(read, cell)
        cell.reads = ()

    def collect(self) -> None:
        """Drops the cells that have lost their last reader; cells that were only read from outside the engine stay
        while valid.
        """
        while self._unread:
            cell = self._unread.pop()
            if not cell.readers and cell.state != DEAD:
                cell.state = DEAD
                del self.cells[cell.key]
                self._forget_reads(cell)

    # Maintaining and reading collections

    @overload
    def take(self, declared: Each[I] | Cross[I]) -> Difference[I]: ...

    @overload
    def take(self, declared: Index[K, V]) -> Difference[tuple[K, V]]: ...

    def take(self, declared: Declared) -> Difference[Any]:
        """The answers that the collection has gained and lost since the last call.

        The first call reports all as gained.
        """
        self.settle_with(declared)
        return self._live_of[declared].take()

    def rewind(self) -> None:
        """Make the next `take` of each collection report all answers as gained, for a reader that starts afresh."""
        for live in self._live_of.values():
            live.rewind()

    @overload
    def items(self, declared: Each[I] | Cross[I]) -> Collection[I]: ...

    @overload
    def items(self, declared: Index[K, V]) -> Collection[tuple[K, V]]: ...

    def items(self, declared: Declared) -> Collection[Any]:
        """Everything in the collection now, for an index its pairs; not for use in queries."""
        self.settle_with(declared)
        return self._live(declared).items()

    def units(self, declared: Declared) -> list[tuple[Any, Any, tuple[Any, ...]]]:
        """The (source, item, answers) for each item of the collection that has answers. Not for use in queries."""
        self.settle_with(declared)
        parts = zip(declared.parts, self._live(declared).units)
        return [
            (source, item, unit.value) for (source, _), units in parts for item, unit in units.items() if unit.value
        ]

    def settle_with(self, declared: Declared) -> None:
        """Brings a collection up to date.

        Collections declared later cannot be its inputs, and are updated when they are read.
        """
        assert self.reading is None, "a query reads collections by key, not whole"
        if declared not in self._live_of:
            self._live(declared)
        self._settle_all(declared.order)

    def settle(self) -> None:
        """Brings every collection up to date, and drops the cells without readers."""
        self._settle_all(IDLE)

    def _settle_all(self, upto: float) -> None:
        if self._pending_collections or self._projected or self._unread:
            self._project()
            self._settle(upto)
            self.collect()

    def advance(self, collections: Iterable[Declared], units: int) -> bool:
        """Run about `units` pending queries of the deferred collections, including `collections`.

        Returns whether all are up to date.
        """
        self._settle_all(LAST_PROMPT)
        return self._work(collections, units, IDLE)

    def catch_up(self, collections: Iterable[Declared], units: int) -> bool:
        """Like `advance`, but for the collections that are not deferred.

        It does a small part of the work that the next query would otherwise do all at once.
        """
        self._project()
        return self._work(collections, units, LAST_PROMPT)

    def _work(self, collections: Iterable[Declared], units: int, upto: float) -> bool:
        for declared in collections:
            self._live(declared)
        while self._pending_collections and self._pending_collections[0][0] <= upto and units > 0:
            _, live = heappop(self._pending_collections)
            live.stirred = False
            before = self.looks
            units -= live.multiply(units * PAIRS_A_UNIT) // PAIRS_A_UNIT
            pending = live.pending[:units]
            del live.pending[:units]
            self._drain(live, pending)
            units -= self.looks - before
            if live.pending or live.news:
                live.schedule()
        self.collect()
        return not self._pending_collections or self._pending_collections[0][0] > upto

    def take_so_far(self, declared: Each[I] | Cross[I]) -> Difference[I]:
        """Like `take`, but returns only the changes that `advance` has already computed."""
        return self._live(declared).take()

    def _live(self, declared: Declared) -> Live:
        live = self._live_of.get(declared)
        if live is None:
            live = self._live_of[declared] = Live(
                declared, self._pending_collections, self._followers.setdefault(declared, [])
            )
            if isinstance(declared, Cross):
                self._follow_sides(live, declared)
            for part, (source, _) in enumerate(declared.parts):
                assert not isinstance(source, Each) or source.counted, "a bag cannot be the source of a collection"
                self._followers.setdefault(source, []).append((live, part))
                for item in self._items_of(source):
                    live.gain_source(part, item)
        return live

    def _items_of(self, source: Any) -> Iterable[Any]:
        if isinstance(source, Each):
            return self._live(source).items()
        if isinstance(source, Index):
            return self._live(source).buckets or ()
        if not isinstance(source, Some):
            return self._rows.get(source, {})
        tested = self._tested.setdefault(source.table, [])
        if source not in tested:
            tested.append(source)
        return [ref for ref, row in self._rows.get(source.table, {}).items() if source.test(row)]

    def _follow_sides(self, product: Live, declared: Cross[Any]) -> None:
        for side, of in enumerate((declared.left, declared.right)):
            live = self._live(of)
            live.crossings.append((product, side))
            for key, bucket in (live.buckets or {}).items():
                for value in bucket:
                    product.record_change(side, key, value, True)

    def _settle(self, upto: float) -> None:
        while self._pending_collections and self._pending_collections[0][0] <= upto:
            _, live = heappop(self._pending_collections)
            live.stirred = False
            live.multiply()
            pending, live.pending = live.pending, []
            self._drain(live, pending)

    def _drain(self, live: Live, pending: list[Cell]) -> None:
        assert not live.draining, "a collection that reads itself, or one declared after it"
        live.draining = True
        self.looks += len(pending)
        for unit in pending:
            if unit.state == DIRTY and unit.value is None:
                self._begin_unit(live, unit)
            elif unit.state != DEAD:
                self._refresh_unit(live, unit)
        live.draining = False
        changed, live.changed = live.changed, []
        for key in dict.fromkeys(changed):
            self._touch((live.declared, key))

    def _begin_unit(self, live: Live, unit: Cell) -> None:
        """Run a collection's query for a new item, and add the answers to the collection."""
        value = self._run(unit)
        if unit.state == FAILED:
            value = _left_out(live, unit, value)
        if not value:
            return
        unit.value = value = tuple(dict.fromkeys(value)) if len(value) > 1 else tuple(value)
        if live.counts is None:
            live.gained += value
        else:
            for answer in value:
                self._incref(live, answer)

    def _refresh_unit(self, live: Live, unit: Cell) -> None:
        was = unit.value or ()
        self._refresh(unit)
        now = unit.value
        if unit.state == FAILED:
            now = _left_out(live, unit, unit.value)
        elif now is was or not (now or was):
            return
        unit.value = now = tuple(dict.fromkeys(now))
        held = set(was)
        for answer in now:
            if answer not in held:
                self._incref(live, answer)
        kept = set(now)
        for answer in was:
            if answer not in kept:
                self._decref(live, answer)

    def _incref(self, live: Live, answer: Any) -> None:
        """Record that one more item yields this answer.

        If the answer is new, tell the collections that use this one as a source.
        """
        if live.incref(answer) and live.followers:
            self._notify_followers(live, answer, True)

    def _decref(self, live: Live, answer: Any) -> None:
        """Record that one fewer item yields this answer.

        If the answer is gone, tell the collections that use this one as a source.
        """
        if live.decref(answer) and live.followers:
            self._notify_followers(live, answer, False)

    def _notify_followers(self, live: Live, answer: Any, was_added: bool) -> None:
        """Pass an added or removed answer, or key of an index, to the collections that have this collection as a
        source.
        """
        item = answer
        if live.buckets is not None:
            item = answer[0]
            if len(live.buckets.get(item, ())) > was_added:
                # The index key has other values, so the key itself was neither added nor removed and there is nothing
                # to pass on.
                return
        for follower, part in live.followers:
            self._pass_on(follower, part, item, was_added)
