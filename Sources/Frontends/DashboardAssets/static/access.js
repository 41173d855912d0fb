// What the logged-in token may do. Pages use it to hide controls; the node enforces it.
import { api } from "./api.js";

let known;

/** Resolves to the token's rights. */
export async function access() {
  known ??= await api("GET", "/login");
  const { admin, scopes } = known;
  const writable = scopes.filter((scope) => scope.write);
  const mayManage = (environment) => admin || writable.some((scope) => scope.environment === environment);
  return {
    admin,
    /** Create and delete file systems, and start and stop apps, in the environment. */
    mayManage,
    /** Change the files of the file system. */
    mayWrite: (filesystem) => mayManage(filesystem.environment) || writable.some((scope) => scope.filesystem === filesystem.id),
  };
}
