// Live pages, forms and a key. All markup comes from the broker's templates; text is only ever set as text.

const parse = html => Object.assign(document.createElement('template'), {innerHTML: html}).content;

// morph makes the children of a node like those of another, so that focus and scroll positions stay.
function morph(old, fresh) {
  const want = [...fresh.childNodes];
  while (old.childNodes.length > want.length) old.lastChild.remove();
  want.forEach((next, i) => {
    const node = old.childNodes[i];
    if (!node) old.append(next);
    else if (node.cloneNode().isEqualNode(next.cloneNode())) morph(node, next);
    else node.replaceWith(next);
  });
}

// follow keeps the page up to date while somebody can see it.
function follow(button, blocks) {
  let source, retry, paused = false;
  const say = text => {
    button.textContent = text;
    button.className = text === 'Live' ? 'on' : '';
  };
  const connect = () => {
    source?.close();
    clearTimeout(retry);
    if (paused || document.hidden) return say('Paused');
    source = new EventSource(location.href);
    source.onopen = () => say('Live');
    source.onerror = () => {
      say('Disconnected');
      source.close();
      retry = setTimeout(connect, 3000);
    };
    source.onmessage = e => {
      if (blocks.querySelector('details[open]') || !getSelection().isCollapsed) return say('Held while you read');
      say('Live');
      morph(blocks, parse(JSON.parse(e.data).html));
    };
  };
  button.onclick = () => { paused = !paused; connect(); };
  document.addEventListener('visibilitychange', connect);
  connect();
}

// post runs an action, and yields its events.
async function* post(url, values, signal) {
  const response = await fetch(url, {
    method: 'POST', headers: {'Content-Type': 'application/json'}, body: JSON.stringify(values), signal,
  });
  if (!response.ok) throw new Error(await response.text());
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = '', piece; !(piece = await reader.read()).done;) {
    const events = (rest + piece.value).split('\n\n');
    rest = events.pop();
    for (const e of events) yield JSON.parse(e.slice('data: '.length));
  }
}

function prepare(dialog) {
  const [form, result, bar, cancel, close] =
    ['form', '.result', 'progress', '.cancel', '.close'].map(s => dialog.querySelector(s));
  const print = (textContent, className = '') =>
    result.append(Object.assign(document.createElement('pre'), {textContent, className}));
  const busy = is => {
    bar.hidden = cancel.hidden = !is;
    bar.removeAttribute('value');
    for (const b of form.querySelectorAll('button:not([type])')) b.disabled = is;
    (is ? cancel : close).focus();
  };
  let moving; // is called once the moves have begun
  let cancelled; // by this dialog, so that it is no failure
  const run = async (url, values, signal, done) => {
    try {
      for await (const e of post(url, values, signal)) {
        const part = e.text?.match(/^(\d+) of (\d+) partitions done/);
        if (part) bar.value = part[1] / Math.max(part[2], 1);
        if (part) moving?.();
        if (e.html) result.append(parse(e.html));
        else if (e.end === 'ok' || cancelled && e.movesCancelled) done();
        else print(e.text, e.end);
      }
    } catch (err) {
      print(signal?.aborted ? 'Cancelled. What the broker had accepted stays done.' : err.message, 'failed');
    }
  };
  close.onclick = () => dialog.close();
  form.onsubmit = async e => {
    e.preventDefault();
    const values = Object.fromEntries(new FormData(form, e.submitter)), stop = new AbortController();
    let ending = values.dry ? 'Nothing was changed.' : 'Done.';
    cancel.onclick = () => {
      if (values.dry || !form.dataset.cancel) return stop.abort();
      ending = 'Ended. Partitions that had arrived stay where they are.';
      cancelled = true;
      moving = () => { // they may still be planned, and then there is nothing to end yet
        moving = null;
        run(form.dataset.cancel, {}, null, () => {});
      };
      if (bar.hasAttribute('value')) moving();
    };
    moving = cancelled = null;
    result.replaceChildren();
    busy(true);
    await run(form.action, values, stop.signal, () => {
      print(ending, 'ok');
      if (!values.dry) dialog.onclose = () => form.dataset.then ? location.assign(form.dataset.then) : location.reload();
    });
    busy(false);
  };
}

const live = document.getElementById('live');
if (live) follow(live, document.getElementById('blocks'));
for (const button of document.querySelectorAll('[data-opens]')) {
  const dialog = document.getElementById(button.dataset.opens);
  prepare(dialog);
  button.onclick = () => dialog.showModal();
}
const nav = document.querySelector('header nav');
nav.scrollLeft = nav.querySelector('[aria-current]').offsetLeft - nav.clientWidth / 3;
document.addEventListener('keydown', e => {
  const search = document.querySelector('[type=search]');
  if (e.key !== '/' || !search || e.target.closest('input, textarea, dialog')) return;
  e.preventDefault();
  search.focus();
});
