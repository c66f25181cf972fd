import { type Document, isMap, parse, parseDocument } from "yaml";
import { AS_WRITTEN, yamlForEditor, yamlForServer } from "../lib/yamlText";
import { ApiError, send } from "./client";
import { type Kind, pathOf } from "./kinds";
import type { ObjectName } from "./types";

/** An object as YAML to edit: without what the server writes. */
export interface Manifest {
  text: string;
  /** What `text` leaves out, if the kind's status cannot be edited. */
  status: string;
  uid: string;
  resourceVersion: string;
}

const YAML = "application/yaml";
const WRITTEN_BY_SERVER = ["uid", "resourceVersion", "generation", "creationTimestamp", "managedFields"];

export const parseYaml: (text: string) => { message?: string } = parse;

function read(text: string): Document {
  const document = parseDocument(text, AS_WRITTEN);
  const [error] = document.errors;
  if (error) throw new ApiError(400, error.message);
  if (!isMap(document.contents) || !isMap(document.get("metadata")))
    throw new ApiError(400, "The object needs a map `metadata`.");
  return document;
}

export function manifestOf(kind: Kind, yaml: string): Manifest {
  const document = read(yaml);
  const uid = String(document.getIn(["metadata", "uid"]) ?? "");
  const resourceVersion = String(document.getIn(["metadata", "resourceVersion"]) ?? "");
  for (const field of WRITTEN_BY_SERVER) document.deleteIn(["metadata", field]);
  let status = "";
  if (kind.subresources.includes("status") && document.has("status")) {
    const alone = document.clone();
    alone.contents = alone.createNode({ status: document.get("status") });
    status = yamlForEditor(alone);
    document.delete("status");
  }
  return { text: yamlForEditor(document), status, uid, resourceVersion };
}

export async function loadManifest(kind: Kind, name: ObjectName, signal?: AbortSignal): Promise<Manifest> {
  const response = await send(pathOf(kind, name.namespace, name.name), { accept: YAML, signal });
  return manifestOf(kind, await response.text());
}

/** An old version's text with the owners and finalizers that the object has now. */
export function asRevert(kind: Kind, oldYaml: string, current: Manifest): string {
  const old = read(manifestOf(kind, oldYaml).text);
  const now = read(current.text);
  for (const path of ["ownerReferences", "finalizers", "deletionTimestamp"].map((field) => ["metadata", field])) {
    if (now.hasIn(path)) old.setIn(path, now.getIn(path, true));
    else old.deleteIn(path);
  }
  return yamlForEditor(old);
}

export interface Replacement {
  kind: Kind;
  name: ObjectName;
  /** What the user has seen. The replacement is refused if more than the status has changed since. */
  base: Manifest;
  text: string;
}

/** Status updates of a busy object may come between reading its version and writing. */
const ATTEMPTS = 3;

/** Returns the object as the server has stored it, or would. */
export async function replace({ kind, name, base, text }: Replacement, dryRun: boolean): Promise<Manifest> {
  const document = read(text);
  for (let attempt = 1; ; attempt++) {
    const current = await loadManifest(kind, name);
    if (current.text !== base.text || current.uid !== base.uid) {
      throw new ApiError(
        409,
        "The object was changed by another client. Copy your edit, discard it, and apply it to the new version.",
      );
    }
    for (const field of ["uid", "resourceVersion"] as const) {
      const value = Object.assign(document.createNode(current[field]), { type: "QUOTE_DOUBLE" });
      document.setIn(["metadata", field], value);
    }
    try {
      const query = { dryRun: dryRun ? "All" : undefined, fieldValidation: "Strict" };
      const options = { method: "PUT", query, accept: YAML, contentType: YAML, body: yamlForServer(document) };
      const response = await send(pathOf(kind, name.namespace, name.name), options);
      return manifestOf(kind, await response.text());
    } catch (thrown) {
      if (!(thrown instanceof ApiError) || thrown.code !== 409 || attempt === ATTEMPTS) throw thrown;
    }
  }
}
