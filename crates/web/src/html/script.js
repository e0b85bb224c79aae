// Browser script that makes the web console more convenient. All pages also work without the script.
"use strict";

// The server fills in the texts in the page's language. Those of pages for administrators are English, and stand below.
const TEXTS = {};
const say = (id, value) => TEXTS[id].replace("{}", () => value);

// Forms that only carry the answer to an app are sent at once.
for (const form of document.querySelectorAll("form[data-submit]")) form.submit();

// The server shows times in the browser's time zone, unless the account has one.
const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
document.cookie = `__Host-quorid-zone=${zone}; Path=/; Secure; SameSite=Lax`;

// Replaces an element of the open page by the same element of another page, given as HTML.
function replacePart(html, selector) {
  const page = new DOMParser().parseFromString(html, "text/html");
  const [old, fresh] = [document, page].map((it) => it.querySelector(selector));
  if (old && fresh && old.innerHTML !== fresh.innerHTML) old.innerHTML = fresh.innerHTML;
}

// Returns a function that loads a text from the server. Each call cancels the one before, so that a slow answer cannot
// replace a newer one. The result is undefined if no answer has arrived, and null if the server has refused.
function latestLoader() {
  let running;
  return async (address) => {
    running?.abort();
    running = new AbortController();
    try {
      const answer = await fetch(address, { credentials: "same-origin", signal: running.signal });
      return answer.ok && !answer.redirected ? await answer.text() : null;
    } catch {
      return undefined;
    }
  };
}

// Tabs switch without a request, because the page has the sections of all of them.
for (const link of document.querySelectorAll(".tabs a")) {
  const panels = [...document.querySelectorAll("[data-tab]")];
  const own = panels.find((panel) => panel.dataset.tab === new URL(link.href).searchParams.get("tab"));
  if (!own) continue;
  link.addEventListener("click", (event) => {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    for (const panel of panels) panel.hidden = panel !== own;
    for (const tab of link.parentNode.children) tab.ariaCurrent = tab === link ? "page" : null;
    history.replaceState(null, "", link.href);
  });
}

// A menu closes when the visitor clicks or tabs elsewhere, or presses Escape.
for (const type of ["click", "focusin", "keydown"]) {
  document.addEventListener(type, (event) => {
    for (const menu of document.querySelectorAll(".menu[open]")) {
      if (event.key === "Escape") menu.querySelector("summary").focus();
      if (event.key === "Escape" || !menu.contains(event.target)) menu.open = false;
    }
  });
}

// The confirmation of a destructive action opens as a dialog. If it cannot be loaded, its own page says why.
const loadConfirmation = latestLoader();
document.addEventListener("click", async (event) => {
  const link = event.target.closest("a.danger");
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  const page = new DOMParser().parseFromString((await loadConfirmation(link.href)) ?? "", "text/html");
  const form = page.querySelector(".panel form");
  if (!form) return location.assign(link.href);
  const dialog = document.createElement("dialog");
  const title = Object.assign(document.createElement("h2"), { textContent: page.querySelector("h1").textContent });
  const cancel = Object.assign(document.createElement("button"), { type: "button", className: "quiet", autofocus: true });
  cancel.textContent = say("script-cancel");
  cancel.addEventListener("click", () => dialog.close());
  form.append(cancel);
  dialog.ariaLabel = title.textContent;
  dialog.lang = page.documentElement.lang;
  dialog.append(title, ...page.querySelectorAll(".lead, .panel > section"));
  dialog.addEventListener("close", () => {
    dialog.remove();
    (link.closest(".menu")?.querySelector("summary") ?? link).focus();
  });
  document.body.append(dialog);
  dialog.showModal();
});

// On narrow screens, the filters of a list are folded until one is needed.
for (const form of document.querySelectorAll("[data-search]:has([name=q]):has(.field:nth-of-type(3))")) {
  const filters = form.querySelectorAll(".field:not(:first-of-type) :is(input, select)");
  const toggle = Object.assign(document.createElement("button"), { type: "button", className: "quiet filters" });
  toggle.textContent = say("script-filters");
  toggle.ariaExpanded = [...filters].some((filter) => filter.value);
  toggle.addEventListener("click", () => (toggle.ariaExpanded = toggle.ariaExpanded !== "true"));
  form.append(toggle);
}

// Ctrl+K or Cmd+K moves the focus to the search in the top bar.
for (const field of document.querySelectorAll(".finder input")) {
  const hint = Object.assign(document.createElement("kbd"), { ariaHidden: "true" });
  hint.textContent = navigator.platform.startsWith("Mac") ? "\u2318K" : "Ctrl K";
  field.after(hint);
  document.addEventListener("keydown", (event) => {
    if (event.key !== "k" || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    field.select();
    field.focus();
  });
}

// Adds a box that selects all rows of a list. The form below the list counts the selected rows, and is not sent if its
// action lacks accounts or a group.
function enhanceSelection() {
  const boxes = [...document.querySelectorAll("[form=selection]")];
  if (!boxes.length || document.querySelector("th input")) return;
  const all = Object.assign(document.createElement("input"), { type: "checkbox" });
  const { form } = boxes[0];
  const { scope, "to-group": group } = form.elements;
  const update = () => {
    const count = boxes.filter((box) => box.checked).length;
    all.checked = count === boxes.length;
    all.indeterminate = count > 0 && !all.checked;
    if (!scope) return;
    scope.options[0].text = count === 1 ? say("script-selected-one") : say("script-selected", count || "");
    scope.setCustomValidity(count || scope.value === "all" ? "" : say("script-select-one"));
  };
  if (group) form.addEventListener("click", ({ target }) => (group.required = target.value === "add"));
  all.addEventListener("change", () => boxes.forEach((box) => (box.checked = all.checked)));
  for (const part of [boxes[0].closest("table"), form]) part.addEventListener("change", update);
  // A browser restores the boxes of a page in its history without a change event.
  onpageshow = update;
  update();
  const label = document.createElement("label");
  label.append(all, Object.assign(document.createElement("span"), { className: "narrow", textContent: say("script-select-all") }));
  boxes[0].closest("table").querySelector("th").replaceChildren(label);
}
enhanceSelection();

// Search forms of the web console show their results while the visitor types. An unfinished search is completed.
for (const form of document.querySelectorAll("[data-search]")) {
  const results = "[data-search] + .results";
  if (!document.querySelector(results)) continue;
  const load = latestLoader();
  const show = (html) => {
    replacePart(html, results);
    enhanceSelection();
  };
  const complete = async () => {
    const link = document.querySelector(results + " [data-complete]");
    const html = link?.pathname === location.pathname && (await load(link.href));
    if (html && !document.querySelector("[form=selection]:checked")) show(html);
  };
  let timer;
  form.addEventListener("input", () => {
    clearTimeout(timer);
    document.querySelector(results).ariaBusy = "true";
    const own = (timer = setTimeout(async () => {
      const address = form.action + "?" + new URLSearchParams(new FormData(form));
      history.replaceState(null, "", address);
      const html = await load(address);
      if (own !== timer || html === undefined) return;
      // The old rows must not pass for the result. The whole page says what is wrong, or asks for a login.
      if (html === null) return location.replace(address);
      show(html);
      document.querySelector(results).ariaBusy = null;
      complete();
    }, 200));
  });
  complete();
}

// A field with one name per line becomes a picker: a chip for each name, and a field with suggestions for the next one.
for (const lines of document.querySelectorAll("textarea[data-suggest]")) {
  const finder = Object.assign(document.createElement("input"), { id: lines.id, autocomplete: "off" });
  const chips = Object.assign(document.createElement("div"), { className: "chips" });
  const names = new Set(lines.value.split("\n").map((line) => line.trim()).filter(Boolean));
  const isRequired = lines.required;
  finder.placeholder = "Find a name to add";
  for (const name of ["data-suggest", "aria-describedby", "aria-invalid"]) {
    if (lines.hasAttribute(name)) finder.setAttribute(name, lines.getAttribute(name));
  }
  Object.assign(lines, { id: "", hidden: true, required: false });
  const show = () => {
    lines.value = [...names].join("\n");
    finder.required = isRequired && !names.size;
    chips.replaceChildren(...[...names].map(chip));
  };
  const chip = (name) => {
    const button = Object.assign(document.createElement("button"), { type: "button", textContent: name, ariaLabel: `Remove ${name}` });
    button.addEventListener("click", () => {
      names.delete(name);
      show();
      finder.focus();
    });
    return button;
  };
  const add = () => {
    if (finder.value.trim()) names.add(finder.value.trim());
    finder.value = "";
    show();
  };
  // Choosing a suggestion adds it. Leaving the field does not, because the chip would move the button below the pointer.
  finder.addEventListener("input", (event) => (event.inputType ?? "insertReplacementText") === "insertReplacementText" && add());
  lines.form.addEventListener("submit", add);
  finder.addEventListener("keydown", (event) => {
    if (event.key !== "Enter") return;
    event.preventDefault();
    add();
  });
  finder.addEventListener("paste", (event) => {
    const pasted = event.clipboardData.getData("text").trim().split(/\s*\n\s*/);
    if (pasted.length < 2) return;
    event.preventDefault();
    for (const name of pasted) names.add(name);
    show();
  });
  lines.after(finder, chips);
  show();
}

// Fields for names suggest values while the visitor types.
const loadSuggestions = latestLoader();
async function suggestValues({ target: field }) {
  const kind = field.dataset?.suggest;
  if (!kind) return;
  const address = document.querySelector("a.brand").href + "/suggestions?" + new URLSearchParams({ kind, q: field.value });
  const lines = kind === "time-zones" ? Intl.supportedValuesOf("timeZone") : (await loadSuggestions(address))?.split("\n");
  if (!lines) return;
  if (!field.list) {
    field.after(Object.assign(document.createElement("datalist"), { id: field.id + "-suggestions" }));
    field.setAttribute("list", field.id + "-suggestions");
  }
  const options = lines.filter(Boolean).map((line) => line.split("\t"));
  field.list.replaceChildren(...options.map(([value, label]) => new Option(label ?? "", value)));
}
for (const type of ["focusin", "input"]) document.addEventListener(type, suggestValues);

// Live pages are updated by server-sent events, but not while one of the page's controls has the focus. After ten
// minutes without keyboard or pointer activity, the updates stop, so that the session can expire.
if (document.querySelector("[data-live]")) {
  const main = document.querySelector("main");
  let source, newPage, idleTimer, outdatedTimer;
  let connectedAt = 0;
  const notice = Object.assign(document.createElement("p"), { className: "notice error", hidden: true });
  notice.setAttribute("role", "status");
  main.before(notice);
  // Shows a notice with the time since when the page is out of date. An empty time hides the notice.
  const showOutdated = (since) => {
    clearTimeout(outdatedTimer);
    notice.textContent = since && say("script-outdated", since);
    notice.hidden = !since;
  };
  const showNewPage = () => {
    if (!newPage || document.hidden || main.contains(document.activeElement)) return;
    replacePart(newPage, "main");
    newPage = null;
  };
  const connect = () => {
    if (source && source.readyState !== EventSource.CLOSED) return;
    if (Date.now() - connectedAt < 5000) return;
    connectedAt = Date.now();
    source = new EventSource(location.href);
    source.onopen = () => showOutdated("");
    source.onmessage = (event) => {
      newPage = event.data;
      showNewPage();
    };
    source.onerror = () => {
      const since = new Date().toLocaleTimeString();
      clearTimeout(outdatedTimer);
      outdatedTimer = setTimeout(showOutdated, 3000, since);
    };
  };
  const disconnect = () => {
    source.close();
    showOutdated(new Date().toLocaleTimeString());
  };
  const onActivity = () => {
    clearTimeout(idleTimer);
    idleTimer = setTimeout(disconnect, 600000);
    connect();
  };
  for (const type of ["keydown", "pointermove"]) addEventListener(type, onActivity);
  for (const type of ["focusout", "visibilitychange"]) document.addEventListener(type, () => setTimeout(showNewPage));
  onActivity();
}

// Form fields for new passwords show how strong the password is, estimated from its length and its number of different
// characters.
for (const field of document.querySelectorAll("[data-meter]")) {
  const meter = Object.assign(document.createElement("meter"), { min: 0, max: 24, low: 10, high: 15, optimum: 24 });
  const label = Object.assign(document.createElement("small"), { id: field.id + "-meter" });
  label.setAttribute("role", "status");
  meter.setAttribute("aria-label", say("script-strength"));
  meter.setAttribute("aria-describedby", label.id);
  field.after(meter, label);
  field.addEventListener("input", () => {
    const letters = [...field.value];
    const strength = Math.min(letters.length, 2 * new Set(letters).size);
    meter.value = strength;
    const guessing = strength < 10 ? "script-easy" : strength < 15 ? "script-good" : "script-hard";
    label.textContent = strength ? say(guessing) : "";
  });
}

// Values to paste elsewhere have a button that copies them.
for (const value of document.querySelectorAll("[data-copy]")) {
  const button = Object.assign(document.createElement("button"), { type: "button", className: "quiet copy" });
  button.setAttribute("aria-label", say("script-copy-value", value.dataset.copy));
  button.textContent = say("script-copy");
  button.addEventListener("click", async () => {
    await navigator.clipboard.writeText(value.textContent);
    button.textContent = say("script-copied");
    setTimeout(() => (button.textContent = say("script-copy")), 2000);
  });
  value.after(button);
}

// Phones show only digits for the first code of an authenticator app. Logins also accept recovery codes, with letters.
document.querySelector("form[action$='/factors/totp'] [name=code]")?.setAttribute("inputmode", "numeric");

// Recovery codes can be saved as a text file.
for (const codes of document.querySelectorAll(".recovery-codes [data-copy]")) {
  const button = Object.assign(document.createElement("button"), { type: "button", className: "quiet copy" });
  const href = URL.createObjectURL(new Blob([codes.textContent + "\n"], { type: "text/plain" }));
  const link = Object.assign(document.createElement("a"), { href, download: location.hostname + "-recovery-codes.txt" });
  button.textContent = say("script-download");
  button.addEventListener("click", () => link.click());
  codes.parentElement.append(button);
}

// Every password can be shown while the visitor types it.
for (const field of document.querySelectorAll("input[type=password]")) {
  // A shown password is a text field, whose content must not be corrected or sent to a spelling service.
  Object.assign(field, { spellcheck: false, autocapitalize: "none" });
  const button = Object.assign(document.createElement("button"), { type: "button", className: "quiet reveal" });
  const show = (isShown) => {
    field.type = isShown ? "text" : "password";
    button.textContent = isShown ? say("script-hide") : say("script-show");
  };
  show(false);
  button.addEventListener("click", () => show(field.type === "password"));
  field.form.addEventListener("submit", () => show(false));
  field.after(button);
}

// Passkeys. The server describes the request in JSON with binary values in base64url, and gets the response likewise.
const fromBase64 = (text) => Uint8Array.from(atob(text.replace(/-/g, "+").replace(/_/g, "/")), (it) => it.charCodeAt(0));
const toBase64 = (bytes) =>
  btoa(String.fromCharCode(...new Uint8Array(bytes))).replace(/\+/g, "-").replace(/\//g, "_").replace(/=/g, "");

function passkeyRequest(form) {
  const options = JSON.parse(form.dataset.options);
  options.challenge = fromBase64(options.challenge);
  if (options.user) options.user.id = fromBase64(options.user.id);
  for (const known of options.allowCredentials ?? options.excludeCredentials) known.id = fromBase64(known.id);
  return options;
}

function sendPasskey(form, credential) {
  const response = { transports: credential.response.getTransports?.() };
  for (const name of ["clientDataJSON", "attestationObject", "authenticatorData", "signature", "userHandle"]) {
    if (credential.response[name]) response[name] = toBase64(credential.response[name]);
  }
  form.elements.passkey.value = JSON.stringify({ id: credential.id, type: credential.type, response });
  form.submit();
}

function showPasskeyError(form, error) {
  const notice = document.querySelector(".notice") ?? document.createElement("p");
  notice.className = "notice error";
  notice.setAttribute("role", "alert");
  notice.textContent =
    {
      InvalidStateError: say("script-passkey-exists"),
      NotAllowedError: say("script-passkey-unused"),
    }[error.name] ?? say("script-passkey-failed", error.message);
  form.closest("section").before(notice);
}

// A newcomer's form asks for a password. The passkey is offered before it, after the fields for names.
function offerFirstPasskey(form, publicKey) {
  const { login_name: loginName, real_name: realName } = form.elements;
  const button = Object.assign(document.createElement("button"), { type: "button", className: "passkey" });
  button.textContent = say("script-passkey-create");
  button.addEventListener("click", () => {
    if (![loginName, realName].every((field) => field?.reportValidity() ?? true)) return;
    publicKey.user.name = loginName?.value ?? publicKey.user.name;
    publicKey.user.displayName = realName?.value ?? publicKey.user.displayName;
    navigator.credentials.create({ publicKey }).then(
      (credential) => sendPasskey(form, credential),
      (error) => showPasskeyError(form, error),
    );
  });
  const advice = Object.assign(document.createElement("p"), { textContent: say("script-passkey-advice") });
  const separator = Object.assign(document.createElement("p"), { className: "separator", textContent: say("script-or") });
  form.querySelector(":scope > button").classList.add("quiet");
  form.elements["new-password"].closest(".field").before(advice, button, separator);
}

for (const form of document.querySelectorAll("form[data-passkey]")) {
  const publicKey = passkeyRequest(form);
  // Passkeys work only at the host name of single sign-on, not at the names of single servers.
  const host = publicKey.rpId ?? publicKey.rp.id;
  if (host !== location.hostname || !window.PublicKeyCredential) {
    const note = Object.assign(document.createElement("p"), { className: "no-passkeys" });
    note.textContent =
      host === location.hostname ? say("script-passkey-unsupported") : say("script-passkey-host", host);
    form.after(note);
    continue;
  }
  if (form.dataset.passkey === "welcome") {
    offerFirstPasskey(form, publicKey);
    continue;
  }
  const method = { register: "create", "confirm-alone": "get" }[form.dataset.passkey];
  if (method) {
    form.addEventListener("submit", (event) => {
      event.preventDefault();
      navigator.credentials[method]({ publicKey }).then(
        (credential) => sendPasskey(form, credential),
        (error) => showPasskeyError(form, error),
      );
    });
    continue;
  }
  const isFirstStep = form.dataset.passkey === "log-in";
  // The login name field offers passkeys in its list of suggestions. A browser runs one request at a time, so this one
  // pauses while the button's request runs.
  let suggestions;
  const suggest = async () => {
    if (!isFirstStep || !(await PublicKeyCredential.isConditionalMediationAvailable?.())) return;
    suggestions = new AbortController();
    navigator.credentials.get({ publicKey, mediation: "conditional", signal: suggestions.signal }).then(
      (credential) => sendPasskey(form, credential),
      () => {},
    );
  };
  const button = Object.assign(document.createElement("button"), { type: "button", className: "passkey" });
  button.textContent = isFirstStep ? say("script-passkey-log-in") : say("script-passkey-confirm");
  button.addEventListener("click", () => {
    suggestions?.abort();
    navigator.credentials.get({ publicKey }).then(
      (credential) => sendPasskey(form, credential),
      (error) => {
        showPasskeyError(form, error);
        suggest();
      },
    );
  });
  if (isFirstStep) {
    button.classList.add("quiet");
    form.append(button);
  } else {
    form.querySelector("button").classList.add("quiet");
    const separator = Object.assign(document.createElement("p"), { className: "separator", textContent: say("script-or") });
    form.prepend(button, separator);
    // The button sends the form at once, so the choice to remember the device must come before it.
    if (form.elements.remember) form.prepend(form.elements.remember.closest(".field"));
    if (!form.querySelector("[autofocus]")) button.focus();
  }
  suggest();
}
