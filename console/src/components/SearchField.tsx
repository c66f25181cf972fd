import type { Ref } from "preact";
import { useParameter } from "../lib/router";

/** Edits the URL's parameter "q". The key "/" goes here. */
export function SearchField({ hint, inputRef }: { hint: string; inputRef?: Ref<HTMLInputElement> }) {
  const [search, setSearch] = useParameter("q");
  return (
    <input
      ref={inputRef}
      type="search"
      aria-label="Search"
      aria-keyshortcuts="/"
      placeholder={`${hint}  /`}
      value={search}
      onInput={(event) => setSearch(event.currentTarget.value)}
    />
  );
}
