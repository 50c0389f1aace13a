// The map: draws what the server sends, follows changes, and asks whether one VM reaches another.
// The URL's parameters are the whole state of the page: the view (by, group, box, row) and the question (from, to, traffic).
"use strict";

const byId = id => document.getElementById(id);
const area = byId("picture"), form = byId("why"), answer = byId("answer"), detail = byId("place");
const search = byId("search"), MAX_LISTED = 200, VIEW = ["by", "group", "box", "row"], QUESTION = ["from", "to", "traffic"];
// `zoom` is 0 while the picture is fitted to the window. `way` is the answer to the URL's question.
let state = { ports: [], problems: [], rules: {}, places: {}, tiles: [] }, zoom = 0, way = null, found = null;

// Elements are made with text, never with markup, for names are chosen by users.
function element(tag, text, ...children) {
  const made = document.createElement(tag);
  if (text) made.textContent = text;
  made.append(...children);
  return made;
}

function soft(text) {
  const made = element("span", text);
  made.className = "soft";
  return made;
}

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
const showError = error => showStatus("lost", error.message);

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
addEventListener("popstate", showUrl);

// Shows what the URL says. The view of a question is its path, once the answer has come.
async function showUrl() {
  const question = inUrl(QUESTION), isAsked = question.from && question.to;
  if (isAsked) for (const name of QUESTION) form[name].value = question[name] ?? "icmp";
  forget();
  if (isAsked && state.number === undefined) refresh().catch(showError);
  if (isAsked && !await ask(question)) return;
  zoom = 0;
  detail.replaceChildren();
  await refresh().catch(showError);
  byId("tiles").scrollTo(0, 0);
}

function wantedView() {
  if (!way?.places.length) return { by: "", ...inUrl(VIEW) };
  const ends = [inUrl(QUESTION).from, inUrl(QUESTION).to, ...way.way.filter(hop => hop.kind === "port").map(hop => hop.title)];
  return { way: [...way.places, ...way.back].join("\n"), ends: ends.join("\n"), row: way.uuid };
}

async function refresh() {
  const fetched = await fetchState(wantedView());
  if (!fetched) return;
  state = fetched;
  showViews();
  showTiles();
  showPicture();
  byId("counts").textContent = counted(state.counts) || "no switches or routers";
  showProblems();
  showWay();
  showChosen();
  markFound();
  if (!state.connected) showStatus("lost", "no connection to a database; this is the last known state");
  else showStatus(...(state.live ? ["live", "live"] : ["file", "from a file"]));
}

// Replaces the links in an element, and keeps the focus at its position.
function replaceLinks(parent, links) {
  const focus = [...parent.children].indexOf(document.activeElement);
  parent.replaceChildren(...links);
  links[focus]?.focus({ preventScroll: true });
}

function showViews() {
  const names = { router: "Routers", project: "Projects", namespace: "Namespaces", host: "Hosts", all: "Whole network" };
  replaceLinks(byId("views"), state.views.map(by => {
    const made = link(names[by], { by });
    if (by === state.by) made.setAttribute("aria-current", "true");
    return made;
  }));
  const { from, to } = inUrl(QUESTION), title = way?.places.length ? `${from} → ${to}` : state.title;
  byId("title").textContent = title;
  byId("notice").textContent = state.notice;
  document.title = title ? `${title} – Network map` : "Network map";
}

// A search leaves only the groups that contain a result.
function showTiles() {
  const places = new Set(found?.places), owners = new Set(found?.owners);
  const fits = tile => !found || owners.has(`${tile.kind} ${tile.title}`) || tile.places.some(id => places.has(id));
  replaceLinks(byId("tiles"), state.tiles.filter(fits).map(tile => {
    const counts = element("p", [counted(tile.counts) || "no ports", ...(tile.down ? [`${tile.down} down`] : [])].join(", "));
    const note = element("p", tile.mistakes ? counted({ problem: tile.mistakes }) : tile.note);
    note.className = tile.mistakes ? "mistakes" : "soft";
    const made = link("", tile.view, element("h3", `${tile.title} `, soft(tile.kind)), counts, note);
    made.title = `${tile.kind} ${tile.title}`;
    made.classList.toggle("wrong", tile.mistakes > 0);
    return made;
  }));
}

function showPicture() {
  const { scrollLeft, scrollTop } = area, focus = items().indexOf(document.activeElement);
  area.replaceChildren();
  if (!state.picture) return;
  area.append(document.importNode(new DOMParser().parseFromString(state.picture, "image/svg+xml").documentElement, true));
  for (const item of items()) {
    item.setAttribute("role", "button");
    item.tabIndex = -1;
  }
  const first = items()[Math.min(Math.max(focus, 0), items().length - 1)];
  first.tabIndex = 0;
  if (focus >= 0) first.focus({ preventScroll: true });
  resize(zoom);
  area.scrollTo(scrollLeft, scrollTop);
}

function showStatus(kind, text) {
  byId("status").className = kind;
  byId("status").textContent = text;
}

function counted(counts) {
  return ["router", "switch", "host", "port", "problem"].filter(name => counts[name]).map(name => {
    return `${counts[name].toLocaleString("en")} ${name}${counts[name] === 1 ? "" : name === "switch" ? "es" : "s"}`;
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
    ...(problem.remedy ? [element("pre", problem.remedy)] : []),
  ]));
}

// Selects a box. The view changes unless it is the whole network.
async function goTo(view) {
  if (state.by !== "all" || !place(view.box ?? "")) await go(view);
  const box = place(view.box ?? "");
  if (!box) return;
  box.scrollIntoView({ block: "center", inline: "center" });
  focusOn(box);
  showPlace(box);
}

// Size

function fitted() {
  const { width, height } = drawing().viewBox.baseVal;
  return Math.min(1.25, (area.offsetWidth - 2) / width, (area.offsetHeight - 2) / height);
}

function resize(wanted) {
  const svg = drawing();
  if (!svg) return;
  zoom = wanted;
  for (const side of ["width", "height"]) svg.setAttribute(side, svg.viewBox.baseVal[side] * (zoom || fitted()));
}

function zoomBy(factor) {
  if (drawing()) resize(factor && Math.min(Math.max((zoom || fitted()) * factor, 0.02), 4));
}

byId("zoom").onclick = event => {
  const factor = { in: 1.25, out: 0.8, fit: 0 }[event.target.dataset.zoom];
  if (factor !== undefined) zoomBy(factor);
};
area.addEventListener("wheel", event => {
  if (!event.ctrlKey) return;
  event.preventDefault();
  zoomBy(event.deltaY < 0 ? 1.1 : 0.9);
}, { passive: false });
addEventListener("resize", () => resize(zoom));

// Choosing machines

function choose(port) {
  const next = form.from.value && !form.to.value ? form.to : form.from;
  if (next === form.from) form.to.value = "";
  next.value = port.ask;
  showChosen();
  if (next === form.to) form.requestSubmit();
}

function showChosen() {
  const asked = [form.from.value, form.to.value].filter(Boolean);
  const chosen = state.ports.filter(port => asked.includes(port.ask)).map(port => port.name);
  for (const item of area.querySelectorAll(".port")) item.classList.toggle("chosen", chosen.includes(item.dataset.port));
}

function showPlace(item) {
  const title = item.querySelector("title").textContent.split("\n"), id = item.dataset.id;
  const ports = state.ports.filter(port => port.places.includes(id));
  const list = listed(ports, port => {
    return [button(port.title, () => choose(port), soft([...port.addresses.slice(0, 1), port.state === "up" ? "" : port.state].join(" ")))];
  });
  const notes = title.slice(1).map(text => element("p", text)), own = element("p", "", link("Show with its surroundings", { box: id }));
  detail.replaceChildren(element("h2", title[0]), ...notes, ...(inUrl(VIEW).box === id ? [] : [own]), element("ul", "", ...list));
  for (const some of rulesOf(id)) {
    const rules = listed(some.rules, rule => [element("p", `${rule.title} `, soft(rule.detail))]);
    detail.append(element("h2", `${some.kind}s${some.title && ` of ${some.title}`}: ${some.rules.length}`), element("ul", "", ...rules));
  }
  detail.dataset.id = id;
}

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

function markFound() {
  const places = new Set(found?.places), ports = new Set(found?.ports);
  for (const item of items()) item.classList.toggle("found", places.has(item.dataset.id) || ports.has(item.dataset.port));
  drawing()?.classList.toggle("searched", Boolean(found) && (state.by === "all" || Boolean(area.querySelector(".found"))));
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
  else showPlace(item.closest(".place"));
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
    while (isWide && all[next] && !all[next].matches(".place")) next += step;
    if (all[next]) {
      focusOn(all[next]);
      all[next].scrollIntoView({ block: "nearest", inline: "nearest" });
    }
  } else return;
  event.preventDefault();
});

// The question

function forget() {
  way = null;
  answer.replaceChildren();
  showWay();
}

// Returns false if the page has gone on to something else before the answer came.
async function ask(question) {
  const url = location.search;
  answer.className = "";
  answer.replaceChildren(element("p", "asking…"));
  const reply = await fetchAnswer({ ...question, preview: "no" }).catch(() => ({ refused: "The server does not answer." }));
  if (!reply || url !== location.search) return false;
  showAnswer(reply.testable ? { ...reply, effect: "being tested…" } : reply);
  if (reply.testable) testFix(question, reply);
  return true;
}

// Replaces the answer on the page by one with the effect of its fix.
async function testFix(question, untested) {
  const shown = way, reply = await fetchAnswer(question).catch(() => untested);
  if (reply && way === shown) showAnswer(reply.refused ? untested : reply);
}

function showAnswer(reply) {
  if (reply.refused) {
    answer.className = "no";
    answer.replaceChildren(element("p", reply.refused));
    return;
  }
  answer.className = verdictOf(reply);
  const verdict = element("p", { yes: "Yes. ", no: "No. ", unknown: "Unknown. " }[verdictOf(reply)], element("span", reply.sentence));
  verdict.className = "verdict";
  const steps = reply.way.map(hop => element("li", hop.kind === "port" ? hop.title : `${hop.kind} ${hop.title}`, soft(hop.host ? ` on ${hop.host}` : "")));
  answer.replaceChildren(verdict, element("ol", "", ...steps));
  if (reply.row) answer.append(element("p", `Row: ${reply.row}`));
  if (reply.owner.length) answer.append(element("p", `Owner: ${reply.owner[0]}`));
  if (reply.remedy.length) answer.append(element("p", "Fix:"), element("pre", reply.remedy.join("\n")));
  if (reply.remedy.length || reply.effect) answer.append(element("p", `Effect: ${reply.effect || "not tested"}`));
  for (const kind of ["opens", "closes"]) answer.append(...reply[kind].map(text => element("p", `The change also ${kind} ${text}`)));
  for (const text of [...reply.depends, ...reply.notes]) answer.append(element("p", text));
  way = reply;
}

const verdictOf = reply => !reply.certain ? "unknown" : reply.reached ? "yes" : "no";

function markStop(box) {
  const words = document.createElementNS(box.namespaceURI, "text");
  words.textContent = way.certain ? "✕ dropped here" : "? unknown from here";
  const { width, height } = box.querySelector(".box").getBBox();
  for (const [name, value] of Object.entries({ class: "drops", x: width, y: height + 16 })) words.setAttribute(name, value);
  box.append(words);
  box.classList.add("way", "stop");
  box.querySelector(`[data-uuid="${CSS.escape(way.uuid)}"]`)?.classList.add("decides");
}

function showWay() {
  const svg = drawing();
  if (!svg) return;
  svg.classList.remove("answered", "yes", "no", "unknown");
  for (const item of svg.querySelectorAll(".way, .stop, .decides")) item.classList.remove("way", "stop", "decides");
  svg.querySelector(".drops")?.remove();
  if (!way || !way.places.length) return;
  svg.classList.add("answered", verdictOf(way));
  if (place(way.stop)) markStop(place(way.stop));
  for (const id of way.places) place(id)?.classList.add("way");
  const pairs = way.places.slice(1).flatMap((id, at) => [`${way.places[at]}|${id}`, `${id}|${way.places[at]}`]);
  for (const wire of svg.querySelectorAll(".wire")) wire.classList.toggle("way", pairs.includes(wire.dataset.ends));
}

form.addEventListener("submit", event => {
  event.preventDefault();
  go({ ...inUrl(VIEW), ...Object.fromEntries(new FormData(form)) });
});

async function suggest(input) {
  const ports = await fetchPorts({ q: input.value, only: "ports" });
  if (!ports) return;
  byId("ports").replaceChildren(...ports.results.map(port => new Option(port.detail, port.ask)), new Option("internet"));
}

for (const input of [form.from, form.to]) input.onfocus = input.oninput = () => suggest(input).catch(showError);

// Changes

function follow() {
  const events = new EventSource("events");
  let isLost = false;
  events.onmessage = event => {
    if (isLost || Number(event.data) !== state.number) refresh().then(() => found && showFound()).catch(showError);
    isLost = false;
  };
  events.onerror = () => {
    isLost = true;
    showStatus("lost", "no connection to the server; this is the last known state");
  };
}

showUrl();
follow();
