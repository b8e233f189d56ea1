// Runs `highwater test-cluster` for a test. Copy this file into your project.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";

/**
 * Resolves to a cluster that serves. Its log goes to the standard error of this process.
 * @param {...string} args Arguments of `highwater test-cluster`, such as `--kafka-timing`.
 */
export async function startCluster(...args) {
  const child = spawn(process.env.HIGHWATER_BIN || "highwater", ["test-cluster", ...args]);
  let log = "";
  child.stderr.setEncoding("utf8").on("data", (text) => {
    log = (log + text).slice(-10_000);
    process.stderr.write(text);
  });
  const ended = once(child, "close").then(([code, signal]) => code ?? signal);
  const [line] = await Promise.race([
    once(createInterface({ input: child.stdout }), "line"),
    ended.then((status) => Promise.reject(new Error(`highwater did not start (${status}): ${log}`))),
  ]);
  const ready = JSON.parse(line);

  return {
    /** @type {string} Separated by commas. */
    bootstrapServers: ready.bootstrap_servers,
    /** @type {string[] | undefined} One for each broker, with `--schema-registry`. */
    schemaRegistryUrls: ready.schema_registry_urls,

    /**
     * Makes a call of the control API and resolves to its answer. A refusal rejects with the server's message.
     * @param {string} name
     * @param {object} [body]
     */
    async call(name, body = {}) {
      const post = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
      const response = await fetch(`${ready.control_url}/${name}`, ["state", "requests"].includes(name) ? {} : post);
      const answer = await response.json();
      if (!response.ok) throw new Error(`${name}: ${answer.error}`);
      return answer;
    },

    /** Resolves when the cluster has ended and its data is removed. */
    async stop() {
      child.stdin.end();
      const status = await ended;
      if (status !== 0) throw new Error(`highwater failed (${status}): ${log}`);
    },
  };
}
