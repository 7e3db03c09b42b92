// Writes a picture of three pages of ace demo --web to the path in the second argument.
import { launch, phone, start } from "./lib.mjs";

const [browser, link] = await Promise.all([launch(), start("demo", "--web")]);
const page = await browser.newPage(phone);
const pictures = [];

/** @param {"light" | "dark"} colorScheme */
async function capture(colorScheme) {
  await page.waitForLoadState();
  await page.emulateMedia({ colorScheme });
  await page.evaluate(() => scrollTo(0, 0));
  pictures.push(`<img src="data:image/png;base64,${(await page.screenshot()).toString("base64")}">`);
}

await page.goto(link);
await page.getByRole("button", { name: "Sign in" }).tap();
await page.goto(await page.locator("article", { hasText: "To the room" }).locator("form").first().evaluate((f) => f.action.replace("/approve", "")));
await capture("light");
await page.getByRole("button", { name: "Approve", exact: true }).tap();
await page.getByText("Approved.").waitFor();
await page.getByRole("link", { name: /^Conversations/ }).tap();
await capture("light");
await page.getByRole("link", { name: /^team/ }).tap();
await capture("dark");

const sheet = await browser.newPage();
await sheet.setContent(`<style>div { display: inline-flex; gap: 20px; padding: 4px } img { width: ${phone.viewport.width}px; border: 1px solid #999; border-radius: 16px }</style>
  <div>${pictures.join("")}</div>`);
await sheet.locator("div").screenshot({ path: process.argv[3], omitBackground: true });
await browser.close();
process.exit(0);
