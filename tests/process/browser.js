// Drives one page of headless Chromium for browser.py. Each line of input is a JSON array with an
// action and its arguments, and each line of output has the result or the error.
const { createInterface } = require("node:readline");
const { chromium } = require("../clients/node_modules/playwright-core");

const TIMEOUT_MS = 60_000;

async function main(executablePath, options) {
  const browser = await chromium.launch({
    executablePath,
    args: ["--disable-gpu", "--disable-quic"],
  });
  const page = await browser.newPage(JSON.parse(options));
  const problems = [];
  const requests = [];
  page.setDefaultTimeout(TIMEOUT_MS);
  page.on("pageerror", (error) => problems.push(error.stack));
  page.on("request", (request) => requests.push(request.url()));
  page.on("console", (message) => {
    // Tests provoke failed requests. Any other message, as of the security policy, is a defect.
    if (!message.text().startsWith("Failed to load resource")) problems.push(message.text());
  });
  const actions = {
    problems: () => problems,
    requests: () => requests.splice(0),
    goto: async (url) => (await page.goto(url)).status(),
    texts: (selector) => page.locator(selector).allTextContents(),
    key: (name) => page.keyboard.press(name),
    clock: (method, ...args) => page.clock[method](...args),
  };
  for await (const line of createInterface({ input: process.stdin })) {
    const [name, ...args] = JSON.parse(line);
    try {
      const result = await (actions[name] ?? page[name]).apply(page, args);
      console.log(JSON.stringify({ result }));
    } catch (error) {
      console.log(JSON.stringify({ error: error.message }));
    }
  }
  await browser.close();
}

main(...process.argv.slice(2));
