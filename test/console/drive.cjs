// Drives every page and some forms in headless Chromium; browser_test.go gives it a broker under load.
const assert = require('node:assert');
const {chromium} = require('playwright-core');
const axe = require('axe-core');

const [name, baseURL, password, hostile] = process.argv.slice(2), short = process.argv[6] === 'true';
const pages = { // the address, and what has to appear there
  topics: ['/topics', 'sensors-1'], partitions: ['/topic?name=orders', 'in sync'],
  messages: ['/topic/messages?name=orders', 'kettle'], configs: ['/topic/configs?name=orders', 'retention.ms'],
  'hostile-messages': ['/topic/messages?name=--help', '<script>'], 'long-name': ['/topic?name=' + 'W'.repeat(249), 'in sync'],
  groups: ['/groups', '<script>'], group: ['/group?name=billing', 'nobody reads'],
  'hostile-group': ['/group?name=' + encodeURIComponent(hostile), '<script>'],
  transactions: ['/transactions', '<script>'], brokers: ['/brokers', 'leader'], cores: ['/cores', 'core 0'],
  security: ['/security', 'Quotas'], settings: ['/settings', 'dynamic'], log: ['/log', 'INFO'],
  waterfall: ['/waterfall', 'Journal'], shares: ['/shares', 'mailers'], 'share-group': ['/group?name=mailers', 'share group'],
  overview: ['/', 'billing'],
};
const desk = {width: 1280, height: 860};
const looks = {dark: ['dark', desk], phone: ['light', {width: 390, height: 860}], light: ['light', desk]};
const faults = [];

async function inspect(page, title) {
  await page.evaluate(axe.source);
  for (const [look, [colorScheme, size]] of Object.entries(looks)) {
    if (short && look !== 'light' && title !== 'overview') continue;
    await page.emulateMedia({colorScheme});
    await page.setViewportSize(size);
    await page.screenshot({path: `../../.cache/console/${name}-${title}-${look}.png`, fullPage: title === 'overview', caret: 'initial'});
    const found = await page.evaluate(async () => {
      const alike = [['tbody tr:nth-child(n+13)'], ['details:nth-of-type(n+13)']];
      const {violations} = await axe.run({exclude: alike}, {preload: false, resultTypes: ['violations']});
      return [...violations.map(v => `${v.id}: ${v.nodes[0].html.slice(0, 200)}`),
        ...[...document.querySelectorAll('main img, main script, .failed')].map(e => e.outerHTML),
        ...document.documentElement.scrollWidth > innerWidth ? ['wider than the window'] : []];
    });
    faults.push(...found.map(f => `${title}, ${look}: ${f}`));
  }
}

const shows = (page, text) => page.locator('#blocks', {hasText: text}).waitFor();

async function visitAll(page) {
  const paints = {};
  for (const [title, [path, text]] of Object.entries(pages)) {
    const times = [];
    while (times.length < (short ? 1 : 3)) {
      await page.goto(path);
      const paint = await page.waitForFunction(() => performance.getEntriesByName('first-contentful-paint')[0]?.startTime);
      times.push(Math.round(await paint.jsonValue()));
    }
    paints[title] = times.sort((a, b) => a - b)[times.length >> 1];
    if (!short && paints[title] > 300) faults.push(`${title}: first paint after ${paints[title]} ms`);
    for (let tries = 0; tries < 30 && !(await page.textContent('#blocks')).includes(text); tries++) {
      await page.waitForTimeout(2000);
      await page.reload();
    }
    await shows(page, text);
    if (title.endsWith('messages')) await page.locator('summary', {hasText: text}).first().press('Enter');
    await inspect(page, title);
  }
  console.log(name, 'first paint in ms:', JSON.stringify(paints));
}

async function submit(page, path, title, fields, button = title, until = 'Done.') {
  await page.goto(path);
  await page.getByRole('button', {name: title}).press('Enter');
  const dialog = page.getByRole('dialog');
  for (const [label, value] of Object.entries(fields)) await dialog.getByLabel(label).first().fill(value);
  await dialog.getByRole('button', {name: button}).click();
  await dialog.getByText(until).or(dialog.locator('.failed')).first().waitFor();
  assert.deepEqual(await dialog.locator('.failed').allTextContents(), []);
  return dialog;
}

async function operate(page) {
  await submit(page, '/topics', 'Create topic', {Name: 'greetings'});
  await Promise.all([page.waitForEvent('load'), page.keyboard.press('Escape')]);
  await page.keyboard.type('/greet\n');
  await page.waitForURL(/q=greet/);
  await page.getByRole('link', {name: 'greetings'}).click();
  await page.getByRole('link', {name: 'Live tail'}).click();
  await page.locator('#live.on').waitFor();
  const other = await page.context().newPage();
  await submit(other, '/topic/messages?name=greetings', 'Produce a message', {Value: hostile});
  await other.close();
  await shows(page, '<script>');
  await inspect(page, 'tail');
  await submit(page, '/group?name=billing', 'Reset offsets', {To: 'latest'}, 'Dry run', 'Nothing was changed.');
  await inspect(page, 'reset');
  await submit(page, '/topic?name=greetings', 'Delete topic', {confirm: 'greetings'});
  if (name !== 'cluster') return;
  await page.goto('/waterfall?node=2');
  await shows(page, 'Replicas');
  await submit(page, '/brokers', 'Balance', {}, 'Dry run', 'Nothing was changed.');
  const dialog = await submit(page, '/brokers', 'Drain a broker', {Broker: '2', Bytes: '1000'}, undefined, 'partitions done');
  await inspect(page, 'drain');
  await dialog.getByRole('button', {name: 'Cancel'}).click();
  await dialog.getByText('Ended.').waitFor();
}

(async () => {
  const browser = await chromium.launch({executablePath: process.env.CHROMIUM, args: ['--disable-gpu']});
  try {
    const options = {baseURL, viewport: desk, httpCredentials: {username: '', password}};
    const context = await browser.newContext(options);
    context.setDefaultTimeout(120_000);
    context.on('console', m => m.type() === 'error' && faults.push(`${m.page().url()}: ${m.text()}`));
    context.on('weberror', e => faults.push(String(e.error())));
    context.on('dialog', d => { faults.push("a client's script ran"); d.dismiss(); });
    context.on('request', r => r.url().startsWith(baseURL) || faults.push(`a request for ${r.url()}`));
    const page = await context.newPage();
    await visitAll(page);
    const plain = await browser.newPage({...options, javaScriptEnabled: false});
    plain.setDefaultTimeout(120_000);
    for (const [path, text] of [pages.overview, pages.messages]) {
      await plain.goto(path);
      await shows(plain, text);
    }
    await operate(page);
  } catch (err) {
    faults.push(err.stack);
  }
  await browser.close();
  for (const fault of faults) console.error(fault);
  process.exitCode = faults.length ? 1 : 0;
})();
