// Bundles the console into the one file that the server embeds (src/console/assets.h describes its format).
//
//   node build.mjs OUTPUT          also writes the libraries' licences to OUTPUT.licences
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";

const output = process.argv[2];
if (!output) throw new Error("usage: node build.mjs OUTPUT");

const { outputFiles, metafile } = await build({
  entryPoints: ["src/main.tsx"],
  outdir: "assets",
  entryNames: "[name]-[hash]",
  bundle: true,
  splitting: true,
  format: "esm",
  target: "es2022",
  minify: true,
  legalComments: "none",
  metafile: true,
  write: false,
});

/** @returns {string} The licence of each package that the bundle has code of. */
function licences() {
  const folders = Object.keys(metafile.inputs).flatMap(
    (path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? [],
  );
  const texts = [...new Set(folders)].sort().map((folder) => {
    const { name, version } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
    const file = readdirSync(folder).find((each) => /^licen[cs]e/i.test(each));
    if (!file) throw new Error(`${name} has no licence file`);
    return `${name} ${version}\n\n${readFileSync(join(folder, file), "utf8").trim()}\n`;
  });
  return texts.join(`\n${"-".repeat(80)}\n\n`);
}

const [script, entry] = Object.entries(metafile.outputs).find(([, each]) => each.entryPoint === "src/main.tsx") ?? [];
if (!script || !entry?.cssBundle) throw new Error("esbuild wrote no entry point");
const page = readFileSync("src/index.html", "utf8").replace("{{script}}", script).replace("{{style}}", entry.cssBundle);

// The entry point's style sheet has the styles of all chunks.
const assets = outputFiles
  .map((file) => ({ name: `assets/${basename(file.path)}`, bytes: file.contents }))
  .filter(({ name }) => name.endsWith(".js") || name === entry.cssBundle);
const parts = [{ name: "index.html", bytes: Buffer.from(page) }, ...assets].flatMap(({ name, bytes }) => {
  const packed = gzipSync(bytes, { level: 9 });
  return [Buffer.from(`${name} ${bytes.length} ${packed.length}\n`), packed];
});
writeFileSync(`${output}.licences`, licences());
writeFileSync(output, Buffer.concat(parts));
