import { elementScroll, observeElementOffset, observeElementRect, Virtualizer } from "@tanstack/virtual-core";
import type { RefObject } from "preact";
import { useLayoutEffect, useReducer, useState } from "preact/hooks";

export interface VisibleRows {
  first: number;
  end: number;
  /** The heights of the rows that are not rendered, in pixels. */
  above: number;
  below: number;
  /** The `ref` of a row whose height may differ. The row needs the attribute data-index. */
  measure: (row: HTMLElement | null) => void;
}

/** Which of `count` rows are in or near the view of `scroller`. Rows that are measured need `keyOf`. */
export function useVisibleRows(
  scroller: RefObject<HTMLElement | null>,
  count: number,
  rowHeight: number,
  keyOf?: (index: number) => string,
): VisibleRows {
  const [, render] = useReducer<number, void>((renders) => renders + 1, 0);
  const options = {
    count,
    ...(keyOf && { getItemKey: keyOf }),
    overscan: 12,
    estimateSize: () => rowHeight,
    getScrollElement: () => scroller.current,
    onChange: () => render(),
    observeElementRect,
    observeElementOffset,
    scrollToFn: elementScroll,
  };
  const [virtualizer] = useState(() => new Virtualizer<HTMLElement, HTMLElement>(options));
  virtualizer.setOptions(options);
  useLayoutEffect(() => virtualizer._didMount(), [virtualizer]);
  useLayoutEffect(() => virtualizer._willUpdate());
  const items = virtualizer.getVirtualItems();
  const first = items[0]?.index ?? 0;
  const end = first + items.length;
  const below = virtualizer.getTotalSize() - (items.at(-1)?.end ?? 0);
  return { first, end, above: items[0]?.start ?? 0, below, measure: virtualizer.measureElement };
}
