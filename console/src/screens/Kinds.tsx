import { useEffect, useRef } from "preact/hooks";
import { type Kind, loadKinds, pluralOf } from "../api/kinds";
import { SearchField } from "../components/SearchField";
import { Await, Card, Empty } from "../components/States";
import { useChanges, useLoad, useTitle } from "../lib/hooks";
import { href, navigate, useParameter } from "../lib/router";

function namesOf(kind: Kind): string[] {
  return [kind.id, kind.resource, kind.kind.toLowerCase(), ...kind.shortNames];
}

/** 0 for the groups of custom kinds, which come first because the menu has none of them. */
function isBuiltIn(group: string): number {
  return Number(!group.includes(".") || group.endsWith(".k8s.io"));
}

export function Kinds() {
  const [search] = useParameter("q");
  const field = useRef<HTMLInputElement>(null);
  const kinds = useLoad("", loadKinds, useChanges(["/apis/apiextensions.k8s.io/v1/customresourcedefinitions"]));
  useTitle("All kinds");
  useEffect(() => field.current?.focus(), []);
  const word = search.trim().toLowerCase();
  const found = (kinds.data ?? []).filter((kind) => namesOf(kind).some((name) => name.includes(word)));
  const openBest = (event: Event) => {
    event.preventDefault();
    const best = found.find((kind) => namesOf(kind).includes(word)) ?? found[0];
    if (best) navigate(href(["list", best.id]));
  };
  return (
    <>
      <h1>All kinds</h1>
      <form class="toolbar" onSubmit={openBest}>
        <SearchField hint="Kind, group or short name" inputRef={field} />
      </form>
      <Await value={kinds}>
        {() =>
          found.length === 0 ? (
            <Empty title="No kind matches" />
          ) : (
            <div class="kinds">
              {[...new Set(found.map((kind) => kind.group))]
                .sort((a, b) => isBuiltIn(a) - isBuiltIn(b))
                .map((group) => (
                  <Card key={group} title={group || "Core"}>
                    {found
                      .filter((kind) => kind.group === group)
                      .map((kind) => (
                        <a key={kind.id} href={href(["list", kind.id])}>
                          {pluralOf(kind)}
                        </a>
                      ))}
                  </Card>
                ))}
            </div>
          )
        }
      </Await>
    </>
  );
}
