import { elementScroll, observeElementOffset, observeElementRect, Virtualizer } from "@tanstack/virtual-core";
import type { RefObject } from "preact";
import { useLayoutEffect, useReducer, useState } from "preact/hooks";

export interface VisibleRows {
  first: number;
  end: number;
  /** The heights of the rows that are not rendered, in pixels. */
  above: number;
  below: number;
}

/** Which of `count` rows of one height are in or near the view of `scroller`. */
export function useVisibleRows(scroller: RefObject<HTMLElement>, count: number, rowHeight: number): VisibleRows {
  const [, render] = useReducer<number, void>((renders) => renders + 1, 0);
  const options = {
    count,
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
  return { first, end, above: first * rowHeight, below: (count - end) * rowHeight };
}
