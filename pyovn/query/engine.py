"""Memoized queries, which run again only if a value that they have read has changed.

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

A change is handled in two phases. `feed` only marks cells (`cell.py`): the readers of a changed row become dirty, and
their readers, however indirect, become suspect. The work is done when a result is needed. A dirty query runs again. A
suspect one first brings its inputs up to date, and runs only if one of them has a new value.

The key of a cell says which value it stands for:

    (table, uuid)             one row
    (table,)                  the UUIDs of all rows of a table
    (table, column, value)    the UUIDs of the rows that have a value in a column
    (index, key)              the values of an index under one key
    (function, *arguments)    the result of a query

A collection may read only collections that were declared before it. So they are updated in the order of their
declaration, and each finds its inputs complete. Deferred collections come last, and `advance` computes them in slices.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Iterable
from heapq import heappop
from itertools import groupby
from operator import attrgetter
from types import GeneratorType
from typing import Any, Concatenate, Final, overload

from pyovn.core.failure import log_skipped, place_of
from pyovn.ovsdb.data.difference import changed_parts
from pyovn.query._column_index import Buckets, changed_keys, join, keys_of, leave
from pyovn.query.cell import CLEAN, DEAD, DIRTY, FAILED, SUSPECT, Cell, invalidate
from pyovn.query.declared import DEFERRED, Change, Cross, Declared, Difference, Each, Index, Some
from pyovn.query.live import LEFT, RIGHT, Live

ANY_ORDER: Final = float("inf")
"""An order above that of every collection."""

LAST_EAGER_ORDER: Final = float(DEFERRED - 1)
"""The highest order of a collection that is not deferred."""

PAIRS_PER_UNIT = 16
"""For sizing slices of work: this many pairs of a cross product take about as long as one query for one item."""

MIN_ROOTS = 100
"""The results of at least this many calls from outside the engine are kept."""


class Query[**P, R]:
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


def projection[**P, R](function: Callable[Concatenate[Engine, P], R]) -> Query[P, R]:
    """A query that reads rows (`get`, `every`, `find`) and nothing else, such as a few columns of a large row.

    It is recomputed as soon as a row has changed, and its readers are invalidated only if the result differs. So a
    change in other columns of the row costs nothing, even if thousands of queries read the projection.
    """
    _PROJECTIONS.add(function)
    return Query(function)


def query[**P, R](function: Callable[Concatenate[Engine, P], R]) -> Query[P, R]:
    """Turn a plain function of an engine and hashable values into a memoized query.

    A generator's output is cached as a tuple.
    """
    return Query(function)


def _without_traceback(error: Exception) -> Exception:
    """Replace an error's traceback, which would keep the stack frames alive, by a note of where it was raised."""
    if not getattr(error, "__notes__", None):
        error.add_note(place_of(error))
    return error.with_traceback(None)


def _skip_failed_unit(live: Live, unit: Cell, error: Exception) -> None:
    """Log that a collection's query failed for one item. The query runs again when an input changes."""
    unit.state = CLEAN
    function, item = unit.key
    source = next(source for source, part_function in live.declared.parts if part_function is function)
    table = source.table if isinstance(source, Some) else source
    name = getattr(table, "__table__", None) or getattr(table, "__name__", "")
    subject = f"{function.__name__} of {name} {item}".replace("  ", " ")
    log_skipped(subject, error, error.__notes__[0])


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
        self._filters: dict[type[Any], list[Some]] = {}
        """The filtered sources (`some`) of each table."""
        self._dirty_projections: list[Cell] = []
        """The cells of `projection` queries that must be recomputed, because a row that they read has changed."""
        self._maybe_unused: list[Cell] = []
        """Cells that lost a reader, perhaps their last one."""
        self._roots: list[Cell] = []
        """The cells of queries with arguments that were first called from outside the engine."""
        self._max_roots = MIN_ROOTS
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
        for table, table_changes in groupby(changes, attrgetter("table")):
            self.revision += 1
            self._feed_table(table, table_changes)

    def _feed_table(self, table: type[Any], changes: Iterable[Change]) -> None:
        """Store one table's changes, mark their readers, and tell collections which rows have entered or left."""
        rows = self._rows.setdefault(table, {})
        indexes = self._indexes.get(table)
        filters = self._filters.get(table, ())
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

            self._invalidate((table, ref))
            existed = old is not None
            exists = new is not None
            if exists != existed:
                self._invalidate((table,))
                self._update_followers(table, ref, exists)
            for source in filters:
                passes = new is not None and source.test(new)
                passed_before = old is not None and source.test(old)
                if passes is not passed_before:
                    self._update_followers(source, ref, passes)

    def _update_followers(self, source: Any, item: Any, entered: bool) -> None:
        """Tell the collections that follow a table, or a filter of one, that a row has entered or left it."""
        for live, part in self._followers.get(source, ()):
            self._update_follower(live, part, item, entered)

    def _reindex(self, table: type[Any], ref: str, old: Any, new: Any) -> None:
        for column, buckets in self._indexes[table].items():
            removed_keys, added_keys = changed_keys(column, old, new)
            for key in removed_keys:
                leave(buckets, key, ref)
                self._invalidate((table, column, key))
            for key in added_keys:
                join(buckets, key, ref)
                self._invalidate((table, column, key))

    def _invalidate(self, key: tuple[Any, ...]) -> None:
        """Invalidate the readers of a row, or of a list of rows or values."""
        cell = self.cells.get(key)
        if cell is not None:
            cell.value = None
            self._dirty_projections += invalidate(cell, _PROJECTIONS)

    def _refresh_projections(self) -> None:
        """Recompute the projections of changed rows, and invalidate their readers if the result differs."""
        cells, self._dirty_projections = self._dirty_projections, []
        for cell in cells:
            if cell.state == DIRTY:
                old_value = cell.value
                cell.value = self._run(cell)
                if cell.value != old_value:
                    invalidate(cell)

    def sources(self) -> set[type[Any]]:
        """The tables that queries have read, or that are the source of a collection. For tests and statistics."""
        sources = [key[0] for key in self.cells]
        sources += [source.table if isinstance(source, Some) else source for source in self._followers]
        return {source for source in sources if isinstance(source, type)}

    def _update_follower(self, live: Live, part: int, item: Any, entered: bool) -> None:
        """Create the unit for an item that has entered a source, or remove the unit and its answers."""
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

    def get[T](self, table: type[T], ref: str) -> T | None:
        """The row, or None if it does not exist."""
        reading = self.reading
        if reading is not None:
            key: tuple[Any, ...] = table, ref
            cell = self.cells.get(key)
            if cell is None:
                cell = self._new_cell(key)
            reading[cell] = None
        rows = self._rows.get(table)
        return None if rows is None else rows.get(ref)

    def every(self, table: type[Any]) -> tuple[str, ...]:
        """The UUIDs of all rows of a table, sorted.

        Readers are rerun when rows are inserted or deleted, but not when they are modified.
        """
        key: tuple[Any, ...] = (table,)
        return self._read_sorted(key, self.cells.get(key), self._rows.get(table, ()))

    def find(self, table: type[Any], column: str, value: Hashable) -> tuple[str, ...]:
        """The sorted UUIDs of the rows whose `column` equals or contains `value`.

        A set contains its elements, and a map its (key, value) pairs.
        """
        key: tuple[Any, ...] = table, column, value
        cell = self.cells.get(key)
        if cell is not None and cell.value is not None and self.reading is not None:
            self.reading[cell] = None
            return cell.value  # type: ignore[no-any-return]
        return self._read_sorted(key, cell, self._buckets(table, column).get(value, ()))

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

    def bucket[K: Hashable, V: Hashable](self, declared: Index[K, V], key: K) -> tuple[V, ...]:
        """The values of an index under `key`, sorted."""
        live = self._live_of.get(declared) or self._live(declared)
        if self._pending_collections and self._is_pending(declared.order):
            self._settle(declared.order)
        cell_key: tuple[Any, ...] = declared, key
        cell = self.cells.get(cell_key)
        if cell is not None and cell.value is not None and self.reading is not None:
            self.reading[cell] = None
            return cell.value  # type: ignore[no-any-return]
        assert live.buckets is not None
        live.is_read = True
        return self._read_sorted(cell_key, cell, live.buckets.get(key, ()))

    def _read_sorted(self, key: tuple[Any, ...], cell: Cell | None, members: Collection[Any]) -> tuple[Any, ...]:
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
            self._settle_all(LAST_EAGER_ORDER)
        cell = self.cells.get(key)
        if cell is None:
            cell = self.cells[key] = Cell(key, DIRTY)
            if self.reading is None and len(key) > 1:
                self._add_root(cell)
        if self.reading is not None:
            self.reading[cell] = None
        if cell.state > CLEAN:
            self._refresh(cell)
        if cell.state == FAILED:
            # Re-raise, so that the queries that read a failed query fail too. The collection then skips the results for
            # that item.
            raise cell.value.with_traceback(None)
        return cell.value

    def _add_root(self, cell: Cell) -> None:
        """Record the cell of a query that was called from outside the engine.

        Outdated cells of this kind are dropped periodically, since their rows may be gone. A result for a row that was
        already gone never becomes outdated, so the oldest are dropped too if the results outnumber the rows.
        """
        if len(self._roots) >= self._max_roots:
            self._maybe_unused += [root for root in self._roots if root.state > CLEAN]
            valid = [root for root in self._roots if root.state in (CLEAN, FAILED)]
            limit = MIN_ROOTS + sum(len(rows) for rows in self._rows.values())
            self._maybe_unused += valid[:-limit]
            self._roots = valid[-limit:]
            self._max_roots = 2 * len(self._roots) + MIN_ROOTS
        self._roots.append(cell)

    # Recomputing outdated cells

    def _refresh(self, cell: Cell) -> None:
        """Bring a cell up to date, and mark its readers as dirty if its value changes.

        The inputs of a suspect cell are checked in the order in which they were read, up to the first that has changed.
        With that new value, the query may no longer read the later ones.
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
        function = key[0]
        caller_reads = self.reading
        self.reading = {}
        state = CLEAN
        try:
            # Most queries have one argument, and a call without unpacking is faster.
            value = function(self, key[1]) if len(key) == 2 else function(self, *key[1:])
            if type(value) is GeneratorType:
                value = tuple(value)
        except Exception as error:
            state = FAILED
            value = _without_traceback(error)
        finally:
            reads = tuple(self.reading)
            self.reading = caller_reads

        if self.on_run is not None:
            self.reads += len(reads)
            self.on_run(function, key[1:])
        cell.state = state
        if reads != cell.reads:
            self._record_reads(cell, reads)
        return value

    def _record_reads(self, cell: Cell, reads: tuple[Cell, ...]) -> None:
        """Replace a cell's edges to its inputs."""
        old_reads = cell.reads
        cell.reads = reads
        assert cell not in reads, "a query that reads itself"
        if cell.key[0] in _PROJECTIONS:
            assert all(isinstance(read.key[0], type) for read in reads), "a projection reads rows only"

        if not old_reads:
            # To save memory, all inputs that have no other reader share one tuple.
            only_reader: tuple[Cell, ...] = (cell,)
            for read in reads:
                if read.readers:
                    read.add_reader(cell)
                else:
                    read.readers = only_reader
            return

        old_set = set(old_reads)
        for read in reads:
            if read not in old_set:
                read.add_reader(cell)
        for read in old_set.difference(reads):
            self._lose_reader(read, cell)

    def _lose_reader(self, read: Cell, reader: Cell) -> None:
        read.remove_reader(reader)
        if not read.readers:
            self._maybe_unused.append(read)

    def _forget_reads(self, cell: Cell) -> None:
        for read in cell.reads:
            self._lose_reader(read, cell)
        cell.reads = ()

    def collect(self) -> None:
        """Drop the cells that have lost their last reader.

        Cells that were only read from outside the engine stay while they are valid.
        """
        while self._maybe_unused:
            cell = self._maybe_unused.pop()
            if not cell.readers and cell.state != DEAD:
                cell.state = DEAD
                del self.cells[cell.key]
                self._forget_reads(cell)

    # Maintaining and reading collections

    @overload
    def take[I](self, declared: Each[I] | Cross[I]) -> Difference[I]: ...

    @overload
    def take[K: Hashable, V: Hashable](self, declared: Index[K, V]) -> Difference[tuple[K, V]]: ...

    def take(self, declared: Declared) -> Difference[Any]:
        """The answers that the collection has gained and lost since the last call.

        The first call reports all as gained.
        """
        self.settle_with(declared)
        return self._live_of[declared].take()

    def rewind(self, collections: Iterable[Declared] | None = None) -> None:
        """Make the next `take` of these collections, or of all, report all answers as gained.

        This is for a reader that starts afresh.
        """
        for declared in self._live_of if collections is None else collections:
            if declared in self._live_of:
                self._live_of[declared].rewind()

    @overload
    def items[I](self, declared: Each[I] | Cross[I]) -> Collection[I]: ...

    @overload
    def items[K: Hashable, V: Hashable](self, declared: Index[K, V]) -> Collection[tuple[K, V]]: ...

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
        """Bring a collection up to date.

        Collections declared later cannot be its inputs, and are updated when they are read.
        """
        assert self.reading is None, "a query reads collections by key, not whole"
        if declared not in self._live_of:
            self._live(declared)
        self._settle_all(declared.order)

    def answer_early[R](self, last_input: Declared, function: Callable[[Engine], R]) -> R:
        """Call queries without updating the collections that were declared after `last_input`.

        They must read none of those. This is for an urgent answer while `catch_up` has much work left.
        """
        self.settle_with(last_input)
        self.reading = {}
        try:
            return function(self)
        finally:
            self._maybe_unused += self.reading
            self.reading = None

    def settle(self) -> None:
        """Bring every collection up to date, and drop the cells without readers."""
        self._settle_all(ANY_ORDER)

    def _settle_all(self, max_order: float) -> None:
        if self._pending_collections or self._dirty_projections or self._maybe_unused:
            self._refresh_projections()
            self._settle(max_order)
            self.collect()

    def advance(self, collections: Iterable[Declared], units: int) -> bool:
        """Run about `units` pending queries of the deferred collections, including `collections`.

        Returns whether all are up to date.
        """
        self._settle_all(LAST_EAGER_ORDER)
        return self._run_slice(collections, units, ANY_ORDER)

    def catch_up(self, collections: Iterable[Declared], units: int) -> bool:
        """Like `advance`, but for the collections that are not deferred.

        It does a small part of the work that the next query would otherwise do all at once.
        """
        self._refresh_projections()
        return self._run_slice(collections, units, LAST_EAGER_ORDER)

    def _run_slice(self, collections: Iterable[Declared], units: int, max_order: float) -> bool:
        """Run about `units` queries of the collections up to the order `max_order`. Returns whether none remain."""
        for declared in collections:
            self._live(declared)
        while self._is_pending(max_order) and units > 0:
            _, live = heappop(self._pending_collections)
            live.is_scheduled = False
            looks_before = self.looks
            pairs = live.multiply(units * PAIRS_PER_UNIT)
            units -= pairs // PAIRS_PER_UNIT

            pending = live.pending[:units]
            del live.pending[:units]
            self._run_units(live, pending)
            units -= self.looks - looks_before
            if live.pending or live.side_changes:
                live.schedule()
        self.collect()
        return not self._is_pending(max_order)

    def take_so_far[I](self, declared: Each[I] | Cross[I]) -> Difference[I]:
        """Like `take`, but returns only the changes that `advance` has already computed."""
        return self._live(declared).take()

    def _live(self, declared: Declared) -> Live:
        """The state of a collection. On first use, a unit is queued for each item that its sources already have."""
        live = self._live_of.get(declared)
        if live is not None:
            return live

        followers = self._followers.setdefault(declared, [])
        live = Live(declared, self._pending_collections, followers)
        self._live_of[declared] = live
        if isinstance(declared, Cross):
            self._follow_side(live, LEFT, declared.left)
            self._follow_side(live, RIGHT, declared.right)
        for part, (source, _) in enumerate(declared.parts):
            assert not isinstance(source, Each) or source.counted, "a bag cannot be the source of a collection"
            self._followers.setdefault(source, []).append((live, part))
            for item in self._items_of(source):
                live.gain_source(part, item)
        return live

    def _items_of(self, source: Any) -> Iterable[Any]:
        """The present items of a source, which is kept up to date from now on."""
        if isinstance(source, Each):
            return self._live(source).items()
        if isinstance(source, Index):
            return self._live(source).buckets or ()
        if not isinstance(source, Some):
            return self._rows.get(source, {})
        filters = self._filters.setdefault(source.table, [])
        if source not in filters:
            filters.append(source)
        return [ref for ref, row in self._rows.get(source.table, {}).items() if source.test(row)]

    def _follow_side(self, product: Live, side: int, index: Declared) -> None:
        """Give a cross product the present values of an index, and subscribe it to their changes."""
        live = self._live(index)
        live.products.append((product, side))
        for key, bucket in (live.buckets or {}).items():
            for value in bucket:
                product.record_change(side, key, value, True)

    def _is_pending(self, max_order: float) -> bool:
        """Whether any collection up to the order `max_order` has work to do."""
        if not self._pending_collections:
            return False
        order, _ = self._pending_collections[0]
        return order <= max_order

    def _settle(self, max_order: float) -> None:
        """Do all pending work of the collections up to the order `max_order`."""
        while self._is_pending(max_order):
            _, live = heappop(self._pending_collections)
            live.is_scheduled = False
            live.multiply()
            pending, live.pending = live.pending, []
            self._run_units(live, pending)

    def _run_units(self, live: Live, pending: list[Cell]) -> None:
        """Run queued units of a collection, and invalidate the readers of the index keys that they change."""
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
            self._invalidate((live.declared, key))

    def _begin_unit(self, live: Live, unit: Cell) -> None:
        """Run a collection's query for a new item, and add the answers to the collection."""
        value = self._run(unit)
        if unit.state == FAILED:
            _skip_failed_unit(live, unit, value)
            return
        if not value:
            return

        value = tuple(dict.fromkeys(value)) if len(value) > 1 else tuple(value)
        unit.value = value
        if live.counts is None:
            live.gained += value
        else:
            for answer in value:
                self._incref(live, answer)

    def _refresh_unit(self, live: Live, unit: Cell) -> None:
        """Bring a unit up to date, and apply the difference of its answers to the collection."""
        old_answers = unit.value or ()
        self._refresh(unit)
        new_answers: Any = unit.value
        if unit.state == FAILED:
            _skip_failed_unit(live, unit, unit.value)
            new_answers = ()
        elif new_answers is old_answers or not (new_answers or old_answers):
            return
        new_answers = tuple(dict.fromkeys(new_answers))
        unit.value = new_answers

        old_part, new_part = changed_parts(old_answers, new_answers)
        old_set = set(old_part)
        for answer in new_part:
            if answer not in old_set:
                self._incref(live, answer)
        new_set = set(new_part)
        for answer in old_part:
            if answer not in new_set:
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
        """Pass an added or removed answer to the collections that have this collection as a source."""
        item = answer
        if live.buckets is not None:
            # The items of an index are its keys. A key comes with its first value, and goes with its last.
            item = answer[0]
            other_values = len(live.buckets.get(item, ()))
            if was_added:
                other_values -= 1
            if other_values > 0:
                return
        for follower, part in live.followers:
            self._update_follower(follower, part, item, was_added)
