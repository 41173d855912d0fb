// The Mount tab: snippets that mount this file system.
import { byId, update } from "./dom.js";
import { toast } from "./feedback.js";
import { labelOf } from "./filesystems.js";
import { commandOptions, isVolume, known } from "./fs-client.js";

// The catalog allows only letters, digits, "-", "_" and "." in names, so the snippets need no quoting.
function shell(filesystem) {
  const { kind } = filesystem;
  const directory = `~/mnt/${labelOf(filesystem)}`;
  const options = `${commandOptions()}${known.mayWrite ? "" : " --read-only"}`;
  return `mkdir -p ${directory}\natoll mount ${kind}/${labelOf(filesystem)} ${directory}${options}`;
}

function python({ id, name, environment }) {
  const [variable, type, parameter] = isVolume() ? ["volume", "Volume", "volumes"] : ["nfs", "NetworkFileSystem", "network_file_systems"];
  const scope = environment === "main" ? "" : `, environment_name="${environment}"`;
  const handle = `${variable} = atoll.${type}.${name ? `from_name("${name}"${scope})` : `from_id("${id}")`}`;
  const start = `import os\n\nimport atoll\n\n${handle}`;
  // This token cannot start an app.
  if (!known.mayManage) {
    const options = known.mayWrite ? "" : ".with_mount_options(read_only=True)";
    return `${start}\n\nwith ${variable}${options}.mount("mnt") as path:\n    print(os.listdir(path))`;
  }
  return `${start}
app = atoll.App("example")


@app.function(${parameter}={"/data": ${variable}})
def list_files():
    return os.listdir("/data")


with app.run(${scope.slice(2)}):
    print(list_files.remote())`;
}

async function copy(snippet) {
  try {
    await navigator.clipboard.writeText(snippet.textContent);
    toast("Copied.");
  } catch {
    // Browsers offer the clipboard only over HTTPS and on localhost.
    getSelection().selectAllChildren(snippet);
    toast("Selected. Press Ctrl+C or ⌘C to copy.");
  }
}

function connect() {
  const isSecure = location.protocol === "https:";
  const endpoint = isSecure ? location.origin : `${location.hostname}:${location.port || 80}`;
  return `export ATOLL_ENDPOINT=${endpoint}\nexport ATOLL_TOKEN=YOUR_TOKEN${isSecure ? "\nexport ATOLL_CA_FILE=ca.pem" : ""}`;
}

export const mountPanel = {
  show() {
    update(byId("shell-snippet"), shell(known.filesystem));
    update(byId("python-snippet"), python(known.filesystem));
    update(byId("connect-snippet"), connect());
  },
  stop() {},
};

for (const button of document.querySelectorAll("[data-copy]")) button.addEventListener("click", () => copy(byId(button.dataset.copy)));
