import { ApiError, AS_METADATA, asApiError, linesOf, pause, request, send } from "./client";
import type { ObjectList } from "./types";

interface Versioned {
  metadata: ObjectList<never>["metadata"];
}

interface Follower<T> {
  /** The media type of a watch's objects. */
  accept: string;
  /** Reads the collection, and returns its resource version. */
  list(): Promise<string>;
  change(type: string, object: T): void;
}

const LONGEST_RETRY = 4000;

/**
 * Lists and watches the collection at `path` until `signal` is aborted. It resumes after a lost connection, and lists
 * again if the server no longer has the version. Rejects when the server refuses for good.
 */
export async function follow<T extends Versioned>(
  path: string,
  follower: Follower<T>,
  signal: AbortSignal,
): Promise<void> {
  let version = "";
  for (let failures = 0; !signal.aborted;) {
    try {
      version ||= await follower.list();
      const query = { watch: "true", resourceVersion: version, allowWatchBookmarks: "true" };
      const response = await send(path, { query, accept: follower.accept, signal });
      for await (const lines of linesOf(response)) {
        for (const line of lines) {
          const { type, object } = JSON.parse(line);
          if (type === "ERROR") throw new ApiError(object.code, object.message);
          if (type !== "BOOKMARK") follower.change(type, object);
          version = object.metadata.resourceVersion || version;
          failures = 0;
        }
      }
    } catch (thrown) {
      if (signal.aborted) return;
      const error = asApiError(thrown);
      // 504 says that the version is newer than the server's, as after a restore.
      if (error.code === 410 || error.code === 504) version = "";
      else if (!error.isTemporary) throw error;
    }
    await pause(Math.min(250 * 2 ** failures++, LONGEST_RETRY), signal);
  }
}

/** Calls `changed` for every change in the collection. Does nothing if the user may not watch it. */
export async function followChanges(path: string, changed: () => void, signal: AbortSignal): Promise<void> {
  const accept = AS_METADATA;
  const list = async () => {
    const { metadata } = await request<Versioned>(path, { query: { limit: 1 }, accept: `${accept}List`, signal });
    // The caller may have read before this version.
    changed();
    return metadata.resourceVersion;
  };
  await follow(path, { accept, list, change: changed }, signal).catch(() => {});
}
