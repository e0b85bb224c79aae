// Ranks sections by BM25. Words of titles and headings count more, and the glossary gives synonyms.
const query = document.getElementById("query");
const found = document.getElementById("found");
const top_ = query.dataset.top;
const SHOWN_MAX = 12;
const PER_PAGE_MAX = 2;
const FILLERS = new Set("a an and are can do does for from how i in is it my of on or the to what why with".split(" "));
// These pages answer a task. Others, such as design decisions and lists of options, come after them.
const TASKS = /^docs\/(operations|integrations|troubleshooting|reference\/(?!command))/;

const stem = (word) => word.replace(/(?<=...)ies$/, "y").replace(/(?<=..[^s])s$/, "").replace(/(?<=...)(ing|ed|e)$/, "");

// `time-out` is also `timeout`, `time` and `out`.
function terms(text) {
  const words = text.toLowerCase().match(/[\p{L}\d]+(?:[-_][\p{L}\d]+)*/gu) ?? [];
  const forms = words.flatMap((word) => [...new Set([word.replace(/[-_]/g, ""), ...word.split(/[-_]/)])]);
  return forms.filter((word) => !FILLERS.has(word)).map(stem);
}

// The texts are large, and few visits need them.
let index;
async function load() {
  if (!window.manual) {
    await new Promise((onload, onerror) => {
      document.head.append(Object.assign(document.createElement("script"), { src: `${top_}sections.js`, onload, onerror }));
    });
  }
  const counts = new Map();
  for (const section of window.manual.sections) {
    const [, title, , heading, text] = section;
    const body = terms(text);
    for (const [words, weight] of [[terms(title), 2], [terms(heading), 3], [body, 1 / (0.5 + body.length / 250)]]) {
      for (const word of words) {
        if (!counts.has(word)) counts.set(word, new Map());
        counts.get(word).set(section, (counts.get(word).get(section) ?? 0) + weight);
      }
    }
  }
  return { counts, synonyms: window.manual.synonyms.map((row) => row.map((word) => terms(word)[0])) };
}

// How often each section has the word. Synonyms and longer words count less.
function occurrences(word, { counts, synonyms }) {
  const alike = synonyms.filter((row) => row.includes(word)).flat();
  const sums = new Map();
  for (const [term, sections] of counts) {
    if (term !== word && !alike.includes(term) && !(word.length > 2 && term.startsWith(word))) continue;
    const weight = term === word ? 1 : 0.5;
    for (const [section, count] of sections) sums.set(section, (sums.get(section) ?? 0) + count * weight);
  }
  return sums;
}

function rank(words, loaded) {
  const scores = new Map();
  for (const word of words) {
    const sections = occurrences(word, loaded);
    const rarity = Math.log(1 + window.manual.sections.length / sections.size);
    for (const [section, count] of sections) {
      const weight = TASKS.test(section[0]) ? 1 : 0.7;
      scores.set(section, (scores.get(section) ?? 0) + (weight * rarity * count) / (count + 1.2));
    }
  }
  const perPage = new Map();
  return [...scores.keys()].sort((one, other) => scores.get(other) - scores.get(one)).filter(([path]) => {
    perPage.set(path, (perPage.get(path) ?? 0) + 1);
    return perPage.get(path) <= PER_PAGE_MAX;
  });
}

// The passage with the most words of the query.
function excerpt(text, words) {
  const starts = words.map((word) => Math.max(0, text.toLowerCase().indexOf(word) - 40));
  const passages = starts.map((from) => (from ? "… " : "") + text.slice(from, from + 140));
  const hits = (passage) => words.filter((word) => passage.toLowerCase().includes(word)).length;
  return passages.sort((one, other) => hits(other) - hits(one))[0];
}

async function search() {
  const loaded = await (index ??= load());
  const words = [...new Set(terms(query.value))];
  const ranked = rank(words, loaded);
  found.replaceChildren(...ranked.slice(0, SHOWN_MAX).map(([path, title, name, heading, text]) => {
    const [item, link, small] = ["li", "a", "small"].map((it) => document.createElement(it));
    link.href = `${top_}${path}${name ? `#${name}` : ""}`;
    link.textContent = heading === title ? title : `${title}: ${heading}`;
    small.textContent = excerpt(text, words);
    link.append(small);
    item.append(link);
    return item;
  }));
  if (words.length && !ranked.length) found.textContent = "No page has one of these words.";
  found.hidden = !words.length;
}

query.addEventListener("input", search);
document.addEventListener("keydown", (event) => {
  if (event.key === "/" && document.activeElement !== query) {
    event.preventDefault();
    query.focus();
  } else if (event.key === "Escape") {
    found.hidden = true;
  }
});
found.addEventListener("click", () => { found.hidden = true; });

// index.html?q=words is a link to a search.
query.value = new URLSearchParams(location.search).get("q") ?? "";
if (query.value) search();
