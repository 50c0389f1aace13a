// The map: draws what the server sends, follows changes, and asks whether one VM reaches another.
// The URL's parameters are the whole state of the page: the view (by, group, box, row), the box whose details are
// shown (selected), and the question (from, to, traffic).
"use strict";

const byId = id => document.getElementById(id);
const area = byId("picture"), form = byId("why"), answer = byId("answer"), detail = byId("place");
const search = byId("search"), MAX_LISTED = 200, VIEW = ["by", "group", "box", "row"], QUESTION = ["from", "to", "traffic"];
const MIN_TEXT_PX = 11, MAX_OPENING_SCALE = 1.35;
const POLL_MS = 1000, PATIENCE_MS = 4000, SETTLE_MS = 2000, MAX_AGE_MS = 30000, PICTURE_MARGINS_PX = 44;
let state = { ports: [], problems: [], rules: {}, places: {}, boxes: {}, links: [], tiles: [] };
let zoom = 0; // The scale that the user has chosen, or 0.
let way = null; // The answer to the URL's question.
let asked = null; // The latest time that the question was asked: see `ask`.
let server = {}; // The server's latest status, or nothing while it does not answer.
let latestDrawing = null;
let found = null; // The results of the search.
let selected = ""; // The id of the box whose details are shown.

// Elements are made with text, never with markup, for names are chosen by users.
function element(tag, text, ...children) {
  const made = document.createElement(tag);
  if (text) made.textContent = text;
  made.append(...children);
  return made;
}

function styled(className, made) {
  made.className = className;
  return made;
}

const soft = text => styled("soft", element("span", text));
const classOf = kind => kind.replace(" ", "-");
const drawing = () => area.querySelector("svg");
const place = id => area.querySelector(`.place[data-id="${CSS.escape(id)}"]`);
const items = () => [...area.querySelectorAll(".place, .port")];

// Returns a function that fetches JSON, or null if it has been called again meanwhile.
function latestOnly(path) {
  let calls = 0;
  return async parameters => {
    const call = ++calls, response = await fetch(`${path}?${new URLSearchParams(parameters)}`);
    if (!response.headers.get("Content-Type").includes("json")) throw new Error(await response.text());
    const value = await response.json();
    return call === calls ? value : null;
  };
}

const fetchState = latestOnly("state"), fetchAnswer = latestOnly("why"), fetchFound = latestOnly("search"), fetchPorts = latestOnly("search");
// `fetch` fails with a TypeError if the server does not answer. `follow` reports that.
const showError = error => error instanceof TypeError || showStatus("lost", error.message);

// Views and the URL

const inUrl = names => Object.fromEntries([...new URLSearchParams(location.search)].filter(([name]) => names.includes(name)));
const urlOf = parameters => `?${new URLSearchParams(parameters)}`;

function link(text, view, ...children) {
  const made = element("a", text, ...children);
  made.href = urlOf(view);
  return made;
}

function go(parameters) {
  if (urlOf(parameters) !== location.search) history.pushState(null, "", urlOf(parameters));
  return showUrl();
}

document.addEventListener("click", event => {
  const target = event.target.closest("a");
  if (!target || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  go(new URL(target.href).searchParams);
});
addEventListener("popstate", () => {
  form.reset();
  showUrl();
});

// Shows what the URL says. The view of a question is its path, once the answer has come.
async function showUrl() {
  const question = inUrl(QUESTION), isAsked = question.from && question.to;
  const wasOnTile = byId("tiles").contains(document.activeElement);
  forget();
  if (isAsked) {
    for (const name of QUESTION) form[name].value = question[name] ?? "";
    clearSearch();
  }
  if (isAsked && state.number === undefined) refresh().catch(showError);
  if (isAsked && !await ask(question)) return;
  zoom = 0;
  selected = inUrl(["selected"]).selected ?? (isAsked ? "" : inUrl(VIEW).box ?? "");
  await refresh().catch(showError);
  byId("tiles").scrollTo(0, 0);
  scrollToFirstBox();
  if (isAsked && !drawing()?.matches(".answered")) answer.scrollIntoView({ block: "nearest" });
  if (wasOnTile) (items()[0] ?? byId("tiles").firstChild)?.focus({ preventScroll: true });
}

const hasPath = () => Boolean(way?.way?.length);

function wantedView() {
  if (!hasPath()) return { by: "", ...inUrl(VIEW) };
  const { from, to } = inUrl(QUESTION), first = way.way[0], last = way.way.at(-1);
  const source = first.kind === "port" ? first.title : from;
  const destination = last.kind === "port" && way.way.length > 1 ? last.title : to;
  return {
    way: way.places.join("\n"),
    back: way.back.join("\n"),
    ends: `${source}\n${destination}`,
    row: way.uuid,
    stop: way.stop,
    hosts: way.hosts.join("\n"),
    width: document.querySelector("nav").offsetWidth - PICTURE_MARGINS_PX,
  };
}

// Draws the wanted view. If a later call replaces this one, it waits for that.
async function refresh() {
  let awaited;
  latestDrawing = draw();
  while (awaited !== latestDrawing) await (awaited = latestDrawing);
}

async function draw() {
  const fetched = await fetchState(wantedView());
  if (!fetched) return;
  state = fetched;
  showViews();
  showTiles();
  showPicture();
  byId("counts").textContent = counted(state.counts) || "no switches or routers";
  showProblems();
  showPlace();
  showChosen();
  markFound();
}

// Replaces the links in an element, and keeps the focus at its position.
function replaceLinks(parent, links) {
  const focus = [...parent.children].indexOf(document.activeElement);
  parent.replaceChildren(...links);
  links[focus]?.focus({ preventScroll: true });
}

function showViews() {
  const names = {
    overview: "Overview", router: "Routers", project: "Projects", namespace: "Namespaces", host: "Hosts",
    all: "Ports and rules",
  };
  replaceLinks(byId("views"), state.views.map(by => {
    const made = link(names[by], { by });
    if (by === state.by) made.setAttribute("aria-current", "true");
    return made;
  }));
  const { from, to } = inUrl(QUESTION), title = hasPath() ? `${from} → ${to}` : state.title;
  byId("title").textContent = title;
  byId("notice").textContent = state.notice;
  document.title = title ? `${title} – Network map` : "Network map";
}

// A search leaves only the groups that contain a result.
function showTiles() {
  const places = new Set(found?.places), owners = new Set(found?.owners);
  const fits = tile => !found || owners.has(`${tile.kind} ${tile.title}`) || tile.places.some(id => places.has(id));
  replaceLinks(byId("tiles"), state.tiles.filter(fits).map(tileLink));
}

function tileLink(tile) {
  const counts = styled("soft", element("p", counted(tile.counts) || "no ports"));
  if (tile.down) counts.append(`, ${tile.down} down`);
  const made = styled(tile.kind, link("", tile.view, element("h3", `${tile.title} `, soft(tile.kind)), counts));
  made.title = `${tile.kind} ${tile.title}`;
  made.classList.toggle("wrong", tile.mistakes > 0);
  if (tile.mistakes) made.append(styled("mistakes", element("p", counted({ problem: tile.mistakes }))));
  const switches = tile.switches.map(each => element("li", `${each.title} `, soft(each.notes[0])));
  if (tile.counts.switch > switches.length) switches.push(element("li", "…"));
  made.append(switches.length ? element("ul", "", ...switches) : element("p", tile.note));
  if (!tile.note.includes(tile.names) || switches.length) made.append(element("p", tile.names));
  return made;
}

function showPicture() {
  const { scrollLeft, scrollTop } = area, focused = document.activeElement, hadFocus = area.contains(focused);
  area.replaceChildren();
  byId("zoom").hidden = !state.picture;
  showLegend();
  if (!state.picture) return;
  const image = new DOMParser().parseFromString(state.picture, "image/svg+xml");
  area.append(document.importNode(image.documentElement, true));
  if (hasPath()) drawing().classList.add("answered", verdictOf(way));
  for (const item of items()) {
    item.setAttribute("role", "button");
    item.tabIndex = -1;
  }
  // A port appears in its switch and in its host. The focus stays in the same box if it can.
  const boxOf = item => item.closest(".place")?.dataset.id;
  const same = items().filter(item => item.dataset.id === focused.dataset.id && item.dataset.port === focused.dataset.port);
  if (hadFocus) focusOn(same.find(item => boxOf(item) === boxOf(focused)) ?? same[0] ?? items()[0]);
  else items()[0].tabIndex = 0;
  resize(zoom);
  area.scrollTo(scrollLeft, scrollTop);
}

function showLegend() {
  const kinds = new Set(Object.values(state.boxes).map(box => box.kind));
  byId("legend").replaceChildren(...[...kinds].map(kind => styled(classOf(kind), element("li", kind))));
}

function scrollToFirstBox() {
  area.scrollTo(0, 0);
  const stop = area.querySelector(".stop");
  if (hasPath()) area.scrollIntoView({ block: "nearest" });
  (stop ?? place(selected) ?? items()[0])?.scrollIntoView({ block: stop ? "center" : "nearest", inline: "center" });
}

function showStatus(kind, text) {
  byId("status").className = kind;
  byId("status").textContent = text;
}

function counted(counts) {
  return ["router", "switch", "host", "port", "problem"].filter(name => counts[name]).map(name => {
    const plural = name === "switch" ? "switches" : `${name}s`;
    return `${counts[name].toLocaleString("en")} ${counts[name] === 1 ? name : plural}`;
  }).join(", ");
}

function showProblems() {
  const mistakes = state.problems.filter(problem => !problem.idle), idle = state.problems.filter(problem => problem.idle);
  const elsewhere = state.mistakes - mistakes.length, here = mistakes.length ? `Problems: ${mistakes.length}` : "No problems";
  byId("problems").querySelector("h2").textContent = elsewhere ? `${here} here, ${elsewhere} elsewhere` : here;
  byId("idle").querySelector("h2").textContent = `Rows without effect: ${idle.length}`;
  byId("idle").hidden = !idle.length;
  listProblems(byId("problems"), mistakes);
  listProblems(byId("idle"), idle);
}

function button(text, action, ...children) {
  const made = element("button", text, ...children);
  made.type = "button";
  made.onclick = action;
  return made;
}

// The items of a list, which ends with the number of those that are left out.
function listed(things, show, count = things.length) {
  const shown = things.slice(0, MAX_LISTED).map(thing => element("li", "", ...show(thing)));
  return count > shown.length ? [...shown, element("li", "", soft(`and ${(count - shown.length).toLocaleString("en")} more`))] : shown;
}

function listProblems(section, problems) {
  section.querySelector("ul").replaceChildren(...listed(problems, problem => [
    problem.place ? button(problem.text, () => goTo({ box: problem.place })) : element("p", problem.text),
    ...repairOf(problem),
  ]));
}

function repairOf(problem) {
  const comments = problem.comments.map(text => styled("soft", element("p", text)));
  return problem.remedy ? [element("pre", problem.remedy), ...comments] : comments;
}

// Selects a box. The view changes unless it already shows the whole network and the wanted row.
async function goTo(view) {
  const isWhole = state.by === "all" || (state.by === "overview" && !view.row);
  if (!isWhole || !place(view.box ?? "")) await go(view);
  const box = place(view.box ?? "");
  if (!box) return;
  box.scrollIntoView({ block: "center", inline: "center" });
  focusOn(box);
  select(view.box);
}

// Size

function fitted() {
  const { width, height } = drawing().viewBox.baseVal;
  // On a phone, the page grows with a path.
  const room = hasPath() && matchMedia("(max-width: 800px)").matches ? height : area.offsetHeight - 2;
  return Math.min(MAX_OPENING_SCALE, (area.offsetWidth - 2) / width, room / height);
}

// A picture opens fitted to the window, unless its text would then be too small. It scrolls instead.
function scale() {
  const smallestFont = drawing().matches(".cards") ? 12 : 11;
  return zoom || Math.max(fitted(), (MIN_TEXT_PX + 0.01) / smallestFont);
}

function resize(wanted) {
  const svg = drawing();
  if (!svg) return;
  zoom = wanted;
  const factor = scale();
  for (const side of ["width", "height"]) svg.setAttribute(side, svg.viewBox.baseVal[side] * factor);
}

function zoomBy(factor) {
  if (drawing()) resize(Math.min(Math.max(scale() * factor, 0.02), 4));
}

byId("zoom").onclick = event => {
  const action = event.target.dataset.zoom;
  if (action === "fit") resize(fitted());
  else if (action) zoomBy(action === "in" ? 1.25 : 0.8);
};
area.addEventListener("wheel", event => {
  if (!event.ctrlKey) return;
  event.preventDefault();
  zoomBy(event.deltaY < 0 ? 1.1 : 0.9);
}, { passive: false });
new ResizeObserver(() => resize(zoom)).observe(area, { box: "border-box" });

// Choosing machines

function choose(port) {
  const next = form.from.value && !form.to.value ? form.to : form.from;
  if (next === form.from) form.to.value = "";
  next.value = port.ask;
  showChosen();
  if (next === form.to) form.requestSubmit();
}

function showChosen() {
  const ends = [form.from.value, form.to.value].filter(Boolean);
  const chosen = state.ports.filter(port => ends.includes(port.ask)).map(port => port.name);
  for (const item of document.querySelectorAll("[data-port]")) item.classList.toggle("chosen", chosen.includes(item.dataset.port));
}

// The details of a box

function select(id) {
  selected = id;
  const parameters = inUrl([...VIEW, ...QUESTION]);
  history.replaceState(null, "", urlOf(id === (parameters.box ?? "") ? parameters : { ...parameters, selected: id }));
  showPlace();
  showChosen();
  detail.querySelector("h2")?.scrollIntoView({ block: "center" });
}

function deselect() {
  if (place(selected)) focusOn(place(selected));
  select("");
}

function showPlace() {
  for (const item of area.querySelectorAll(".place, .wire")) {
    const ids = item.dataset.ends?.split("|") ?? [item.dataset.id];
    item.classList.toggle("selected", ids.includes(selected));
  }
  // Links overlap, so those of the selected box go on top of the others.
  area.querySelector(".place")?.before(...area.querySelectorAll(".wire.selected"));

  // When the network changes, the open lists and the focus stay as they are.
  const controls = () => [...detail.querySelectorAll("a, button, summary")];
  const lists = () => [...detail.querySelectorAll("details")];
  const focus = controls().indexOf(document.activeElement), wasOpen = new Map(lists().map(list => [list.dataset.name, list.open]));
  detail.replaceChildren(...(Object.hasOwn(state.boxes, selected) ? detailsOf(selected) : []));
  for (const list of lists()) list.open = wasOpen.get(list.dataset.name) ?? list.open;
  controls()[focus]?.focus({ preventScroll: true });
}

function detailsOf(id) {
  const box = state.boxes[id], close = styled("close", button("×", deselect));
  close.setAttribute("aria-label", "Close the details");
  const parts = [close, element("h2", `${box.kind} ${box.title}`), element("p", box.notes.join(", "))];
  if (inUrl(VIEW).box !== id) parts.push(element("p", "", link("Show with its surroundings", { box: id })));
  const addList = (name, things, show, isOpen) => {
    if (!things.length) return;
    const list = element("details", "", element("summary", `${name}: ${things.length}`), element("ul", "", ...listed(things, show)));
    list.dataset.name = name;
    list.open = isOpen;
    parts.push(list);
  };
  const entry = (title, text) => [element("p", `${title} `, soft(text))];
  const described = problem => [styled(problem.idle ? "soft" : "mistakes", element("p", problem.text)), ...repairOf(problem)];
  addList("Problems", box.problems.filter(problem => !problem.idle), described, true);
  addList("Rows without effect", box.problems.filter(problem => problem.idle), described, true);
  addList("Ports", state.ports.filter(port => port.places.includes(id)), port => [portButton(port, box)], true);
  addList("Links in this view", state.links.filter(each => each.ends.includes(id)), each => {
    const other = state.boxes[each.ends.find(end => end !== id) ?? id];
    return entry(`${other.kind} ${other.title}`, each.titles.join(", "));
  }, true);
  for (const some of rulesOf(id)) {
    const name = (some.kind === "ACL" ? "ACLs" : "Load balancers") + (some.title && ` of ${some.title}`);
    addList(name, some.rules, rule => entry(rule.title, rule.detail), rulesOf(id).length === 1);
  }
  return parts;
}

function portButton(port, box) {
  const facts = [port.addresses[0], box.kind === "host" ? port.switch : port.host];
  if (port.state === "down" || port.state === "disabled") facts.push(port.state);
  const lines = [facts.filter(Boolean).join(" · "), ...port.floating.map(address => `floating ${address}`)];
  const made = button(port.title, () => choose(port), soft(lines.join("\n")));
  made.dataset.port = port.name;
  return made;
}

document.addEventListener("keydown", event => {
  if (event.key === "Escape" && !event.target.matches("input")) deselect();
});

const rulesOf = id => (state.places[id] ?? []).map(key => state.rules[key]);

// Search

async function showFound() {
  const words = search.value.trim(), fetched = words ? await fetchFound({ q: words }) : null;
  if (words !== search.value.trim() || (words && !fetched)) return;
  found = fetched;
  const list = listed(found?.results ?? [], each => [button(each.title, () => goTo(each.view), soft(each.detail))], found?.count);
  byId("found").replaceChildren(...(found ? [element("h2", `Found: ${found.count}`), element("ul", "", ...list)] : []));
  showTiles();
  markFound();
}

function clearSearch() {
  search.value = "";
  found = null;
  byId("found").replaceChildren();
}

function markFound() {
  const places = new Set(found?.places), ports = new Set(found?.ports);
  for (const item of items()) item.classList.toggle("found", places.has(item.dataset.id) || ports.has(item.dataset.port));
  drawing()?.classList.toggle("searched", Boolean(found) && (["overview", "all"].includes(state.by) || Boolean(area.querySelector(".found"))));
}

search.oninput = () => showFound().catch(showError);
search.onkeydown = async event => {
  if (event.key !== "Enter") return;
  await showFound().catch(showError);
  byId("found").querySelector("button")?.click();
};
document.addEventListener("keydown", event => {
  if (event.key !== "/" || event.target.matches("input")) return;
  event.preventDefault();
  search.focus();
});

// Clicks and keys

function activate(item) {
  const port = state.ports.find(each => each.name === item.dataset.port);
  if (port) choose(port);
  else select(item.closest(".place").dataset.id);
}

area.addEventListener("click", event => {
  const item = event.target.closest(".port, .place");
  if (!item) return;
  focusOn(item);
  activate(item);
});

function focusOn(item) {
  for (const other of items()) other.tabIndex = -1;
  item.tabIndex = 0;
  item.focus({ preventScroll: true });
}

// Up and down go through everything, left and right through the places.
area.addEventListener("keydown", event => {
  const all = items(), here = all.indexOf(document.activeElement);
  if (here < 0 || event.ctrlKey || event.altKey || event.metaKey) return;
  const step = { ArrowDown: 1, ArrowUp: -1, ArrowRight: 1, ArrowLeft: -1 }[event.key];
  if (event.key === "Enter" || event.key === " ") activate(all[here]);
  else if (step) {
    const isWide = event.key === "ArrowRight" || event.key === "ArrowLeft";
    let next = here + step;
    while (isWide && all[next] && !all[next].matches(".place, .card")) next += step;
    if (all[next]) {
      focusOn(all[next]);
      all[next].scrollIntoView({ block: "nearest", inline: "nearest" });
    }
  } else return;
  event.preventDefault();
});

// The question

function forget() {
  way = asked = null;
  answer.replaceChildren();
  clearInvalidFields();
  showAge();
}

function clearInvalidFields() {
  for (const name of QUESTION) form[name].removeAttribute("aria-invalid");
}

// Returns false if the page has gone on to something else before the answer came.
async function ask(question) {
  answer.className = "";
  answer.replaceChildren(element("p", "asking…"));
  if (server.revision === undefined) await poll();
  return JSON.stringify(question) === JSON.stringify(inUrl(QUESTION)) && update(question);
}

// Asks, and shows the answer unless it is the same as before. Returns whether it has shown it.
async function update(question) {
  const before = asked, start = Date.now(), { revision } = server;
  const now = asked = { question, revision: before?.revision ?? revision, text: before?.text, next: Infinity };
  const reply = await fetchAnswer({ ...question, preview: "no" }).catch(() => undefined);
  if (asked !== now || reply === null) return false;
  if (!reply) {
    Object.assign(now, { revision: NaN, earliest: 0, next: 0 });
    if (!before) showAnswer({ refused: "The server does not answer." });
    return false;
  }

  // The hosts and the logical flows follow a change a moment later, which the revision need not show.
  const maySettle = !before || before.revision !== revision || !reply.certain;
  const earliest = 2 * Date.now() - start, text = JSON.stringify(reply), isNew = text !== now.text;
  Object.assign(now, { revision, text, earliest, next: earliest + (maySettle ? SETTLE_MS : MAX_AGE_MS) });
  if (isNew) showAnswer(reply, reply.testable);
  if (reply.testable && (isNew || before.revision !== revision)) testFix(now, reply);
  showAge();
  return isNew;
}

// Replaces the answer on the page by one with the effect of its fix.
async function testFix(now, untested) {
  now.isTesting = true;
  const reply = await fetchAnswer(now.question).catch(() => untested);
  now.isTesting = false;
  if (reply && asked === now) showAnswer(reply.refused ? untested : reply);
}

// Asks again if the network has changed. The server gets as much rest as the last answer has taken.
async function keepAnswerCurrent() {
  if (!asked || asked.next === Infinity || asked.isTesting || !server.connected || !server.live) return;
  const isDue = Date.now() >= (asked.revision === server.revision ? asked.next : asked.earliest);
  if (!isDue || !await update(asked.question)) return;
  await refresh();
  area.querySelector(".stop")?.scrollIntoView({ block: "nearest", inline: "nearest" });
}

// Marks an answer that is not known to be current.
function showAge() {
  let text = "";
  if (asked?.text && server.live !== false) {
    if (!server.connected) text = "This answer may be outdated.";
    else if (asked.revision !== server.revision) text = "The network has changed. Asking again…";
  }
  byId("age").textContent = text;
  byId("view").classList.toggle("outdated", Boolean(text));
}

// Shows an answer with the labels of `pyovn why`.
function showAnswer(reply, isBeingTested = false) {
  clearInvalidFields();
  if (reply.refused) {
    const field = form[reply.field], label = field?.labels[0].textContent.trim();
    field?.setAttribute("aria-invalid", "true");
    answer.className = "no";
    answer.replaceChildren(element("p", label ? `${label}: ${reply.refused}` : reply.refused));
    way = null;
    return;
  }
  answer.className = verdictOf(reply);
  const [[verdict, [sentence]], ...sections] = reply.sections, list = element("dl");
  for (const [label, lines] of sections) {
    const texts = label === "effect" && isBeingTested ? ["being tested…"] : lines;
    const tag = label === "fix" || label === "try" ? "pre" : "p";
    list.append(element("dt", label), element("dd", "", ...texts.map(text => element(tag, text))));
  }
  const { from, to, traffic } = inUrl(QUESTION), question = soft(`${traffic ?? ""} from ${from} to ${to}`.trim());
  const heading = element("p", "", styled("verdict", element("span", verdict)), question);
  answer.replaceChildren(heading, styled("sentence", element("p", sentence)), reply.table ? styled("table", element("pre", reply.table)) : list);
  way = reply;
}

function verdictOf(reply) {
  if (!reply.certain) return "unknown";
  return reply.reached ? "yes" : "no";
}

form.addEventListener("submit", event => {
  event.preventDefault();
  const filled = [...new FormData(form)].filter(([, value]) => value);
  go({ ...inUrl(VIEW), ...Object.fromEntries(filled) });
});

async function suggest(input) {
  const ports = await fetchPorts({ q: input.value, only: "ports" });
  if (!ports) return;
  byId("ports").replaceChildren(...ports.results.map(port => new Option(port.detail, port.ask)), new Option("internet"));
}

for (const input of [form.from, form.to]) input.onfocus = input.oninput = () => suggest(input).catch(showError);

// Changes

// Fetches the server's status, and shows it.
async function poll() {
  try {
    server = await (await fetch("status", { signal: AbortSignal.timeout(PATIENCE_MS) })).json();
    if (!server.connected) showStatus("lost", "no connection to a database; this is the last known state");
    else showStatus(...(server.live ? ["live", "live"] : ["file", "from a file"]));
  } catch {
    server = {};
    // A new server counts its versions from the start.
    state.number &&= NaN;
    if (asked?.text) asked.revision = NaN;
    showStatus("lost", "the server does not answer; this is the last known state");
  }
  showAge();
}

// A tab in the background asks nothing. Neither a slow answer nor a slow picture delays the status.
async function follow() {
  let redrawing = null;
  for (;;) {
    if (!document.hidden) {
      await poll();
      keepAnswerCurrent().catch(showError);
      if (server.number && server.number !== state.number) {
        redrawing ??= refresh().then(() => found && showFound()).catch(showError).finally(() => redrawing = null);
      }
    }
    await new Promise(wake => setTimeout(document.onvisibilitychange = wake, POLL_MS));
  }
}

showUrl();
follow();
