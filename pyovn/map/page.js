// The map: draws what the server sends, follows changes, and asks whether one machine reaches another.
"use strict";

const byId = id => document.getElementById(id);
const area = byId("picture"), form = byId("why"), answer = byId("answer"), detail = byId("place");
const search = byId("search"), MAX_LISTED = 200;
let state = { ports: [], problems: [], rules: {}, places: {} }, scale = 0, way = null;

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

async function refresh() {
  const response = await fetch("state");
  if (!response.ok) throw new Error(await response.text());
  state = await response.json();
  const { scrollLeft, scrollTop } = area, focus = items().indexOf(document.activeElement);
  area.replaceChildren(document.importNode(new DOMParser().parseFromString(state.picture, "image/svg+xml").documentElement, true));
  for (const item of items()) {
    item.setAttribute("role", "button");
    item.tabIndex = -1;
  }
  (items()[Math.max(focus, 0)] ?? area).tabIndex = 0;
  if (focus >= 0) items()[focus]?.focus();
  resize(scale);
  area.scrollTo(scrollLeft, scrollTop);
  byId("ports").replaceChildren(...state.ports.map(port => {
    const option = element("option", [port.switch, ...port.addresses].join(" "));
    option.value = port.ask;
    return option;
  }), element("option", "internet"));
  showCounts();
  showProblems();
  showWay();
  showChosen();
  showFound();
  if (!state.connected) showStatus("lost", "no connection to a database; this is the last known state");
  else showStatus(...(state.live ? ["live", "live"] : ["file", "from a file"]));
}

function showStatus(kind, text) {
  byId("status").className = kind;
  byId("status").textContent = text;
}

function showCounts() {
  const names = { router: "router", switch: "switch", host: "host", port: "port" };
  byId("counts").textContent = Object.entries(names).filter(([kind]) => state.counts[kind]).map(([kind, name]) => {
    const count = state.counts[kind];
    return `${count.toLocaleString("en")} ${name}${count === 1 ? "" : name === "switch" ? "es" : "s"}`;
  }).join(", ") || "no switches or routers";
}

function showProblems() {
  const mistakes = state.problems.filter(problem => !problem.idle), idle = state.problems.filter(problem => problem.idle);
  byId("problems").querySelector("h2").textContent = mistakes.length ? `Problems: ${mistakes.length}` : "No problems";
  byId("idle").querySelector("h2").textContent = `Rows without effect: ${idle.length}`;
  byId("idle").hidden = !idle.length;
  listProblems(byId("problems"), mistakes);
  listProblems(byId("idle"), idle);
}

function listProblems(section, problems) {
  const list = problems.map(problem => {
    const text = element(problem.place ? "button" : "p", problem.text);
    if (problem.place) {
      text.type = "button";
      text.onclick = () => goTo(problem.place);
    }
    return element("li", "", text, ...(problem.remedy ? [element("pre", problem.remedy)] : []));
  });
  section.querySelector("ul").replaceChildren(...list);
}

function goTo(id) {
  const found = place(id);
  if (!found) return;
  found.scrollIntoView({ block: "center", inline: "center" });
  focusOn(found);
}

// Size

function resize(wanted) {
  const svg = drawing();
  if (!svg) return;
  const { width, height } = svg.viewBox.baseVal;
  scale = wanted || Math.min(1, Math.max((area.clientWidth - 2) / width, 0.35));
  svg.setAttribute("width", width * scale);
  svg.setAttribute("height", height * scale);
}

byId("zoom").onclick = event => {
  const factor = { in: 1.25, out: 0.8, fit: 0 }[event.target.dataset.zoom];
  if (factor !== undefined) resize(Math.min(scale * factor, 4));
};
area.addEventListener("wheel", event => {
  if (!event.ctrlKey) return;
  event.preventDefault();
  resize(Math.min(Math.max(scale * (event.deltaY < 0 ? 1.1 : 0.9), 0.05), 4));
}, { passive: false });

// Choosing machines

function choose(port) {
  const next = form.from.value && !form.to.value ? form.to : form.from;
  if (next === form.from) form.to.value = "";
  next.value = port.ask;
  forget();
  showChosen();
  if (next === form.to) ask();
}

function showChosen() {
  const asked = [form.from.value, form.to.value].filter(Boolean);
  const chosen = state.ports.filter(port => asked.includes(port.ask)).map(port => port.name);
  for (const item of area.querySelectorAll(".port")) item.classList.toggle("chosen", chosen.includes(item.dataset.port));
}

function showPlace(item) {
  const title = item.querySelector("title").textContent.split("\n"), id = item.dataset.id;
  const ports = state.ports.filter(port => port.places.includes(id));
  const list = ports.map(port => {
    const button = element("button", port.title, soft([...port.addresses.slice(0, 1), port.state === "up" ? "" : port.state].join(" ")));
    button.type = "button";
    button.onclick = () => choose(port);
    return element("li", "", button);
  });
  detail.replaceChildren(element("h2", title[0]), ...title.slice(1).map(text => element("p", text)), element("ul", "", ...list));
  for (const some of rulesOf(id)) {
    const rules = some.rules.slice(0, MAX_LISTED).map(rule => element("li", "", element("p", `${rule.title} `, soft(rule.detail))));
    detail.append(element("h2", `${some.kind}s${some.title && ` of ${some.title}`}: ${some.rules.length}`), element("ul", "", ...rules));
  }
  detail.dataset.id = id;
}

const rulesOf = id => (state.places[id] ?? []).map(key => state.rules[key]);

// Search

// Each place, port, ACL and load balancer in which all words occur, with the places that have it.
function* matches(words) {
  const fits = (...texts) => words.every(word => texts.join(" ").toLowerCase().includes(word));
  for (const item of area.querySelectorAll(".place")) {
    const [title, ...notes] = item.querySelector("title").textContent.split("\n");
    if (fits(title, ...notes)) yield { title, detail: "", places: [item.dataset.id] };
  }
  for (const port of state.ports) {
    if (fits(port.title, port.name, ...port.addresses)) yield { title: port.title, detail: port.switch, places: port.places.slice(0, 1), port };
  }
  for (const [key, some] of Object.entries(state.rules)) {
    const rules = some.rules.filter(rule => fits(some.kind, some.title, rule.title, rule.detail));
    const places = rules.length ? Object.keys(state.places).filter(id => state.places[id].includes(key)) : [];
    for (const rule of rules) yield { title: `${some.kind} ${rule.title}`, detail: rule.detail, places };
  }
}

function showFound() {
  const words = search.value.toLowerCase().split(/\s+/).filter(Boolean), found = words.length ? [...matches(words)] : [];
  const places = new Set([...new Set(found.map(each => each.places))].flat()), ports = new Set(found.map(each => each.port?.name ?? null));
  drawing()?.classList.toggle("searched", words.length > 0);
  for (const item of items()) item.classList.toggle("found", places.has(item.dataset.id) || ports.has(item.dataset.port));
  const list = found.slice(0, MAX_LISTED).map(each => {
    const button = element("button", each.title, soft(each.detail));
    button.type = "button";
    button.onclick = () => {
      goTo(each.places[0]);
      showPlace(place(each.places[0]));
    };
    return element("li", "", button);
  });
  byId("found").replaceChildren(...(words.length ? [element("h2", `Found: ${found.length}`), element("ul", "", ...list)] : []));
}

search.oninput = showFound;
search.onkeydown = event => {
  if (event.key === "Enter") byId("found").querySelector("button")?.click();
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

async function ask() {
  const asked = new URLSearchParams(new FormData(form));
  forget();
  answer.replaceChildren(element("p", "asking…"));
  let found;
  try {
    found = await (await fetch(`why?${asked}`)).json();
  } catch {
    found = { refused: "The server does not answer." };
  }
  if (asked.toString() !== new URLSearchParams(new FormData(form)).toString()) return;
  showAnswer(found);
}

function showAnswer(found) {
  if (found.refused) {
    answer.className = "no";
    answer.replaceChildren(element("p", found.refused));
    return;
  }
  answer.className = verdictOf(found);
  const verdict = element("p", { yes: "Yes. ", no: "No. ", unknown: "Unknown. " }[verdictOf(found)], element("span", found.sentence));
  verdict.className = "verdict";
  const steps = found.way.map(hop => element("li", hop.kind === "port" ? hop.title : `${hop.kind} ${hop.title}`, soft(hop.host ? ` on ${hop.host}` : "")));
  answer.replaceChildren(verdict, element("ol", "", ...steps));
  if (found.row) answer.append(element("p", `Row: ${found.row}`));
  if (found.owner.length) answer.append(element("p", `Owner: ${found.owner[0]}`), ...found.owner.slice(1).map(text => element("pre", text)));
  if (found.remedy.length) {
    answer.append(element("p", "Fix:"), element("pre", found.remedy.join("\n")), element("p", `Effect: ${found.effect || "not tested"}`));
  }
  for (const kind of ["opens", "closes"]) answer.append(...found[kind].map(text => element("p", `The fix also ${kind} ${text}`)));
  for (const text of [...found.depends, ...found.notes]) answer.append(element("p", text));
  way = found;
  showWay();
}

const verdictOf = found => !found.certain ? "unknown" : found.reached ? "yes" : "no";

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
  showChosen();
  ask();
});

// Changes

function follow() {
  const events = new EventSource("events");
  let isLost = true;
  events.onmessage = event => {
    if (isLost || Number(event.data) !== state.number) refresh().catch(error => showStatus("lost", error.message));
    isLost = false;
  };
  events.onerror = () => {
    isLost = true;
    showStatus("lost", "no connection to the server; this is the last known state");
  };
}

follow();
