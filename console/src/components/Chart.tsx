import "uplot/dist/uPlot.min.css";
import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";

interface Props {
  label: string;
  /** Unix seconds. */
  times: number[];
  values: number[];
  capacity: number;
  format: (value: number) => string;
}

const HEIGHT = 56;
const HOUR = 3600;
/** A canvas cannot use the style sheet's colours. This one is readable in both themes. */
const BLUE = "#3b82f6";

/** The use of a resource in the last hour, against its capacity. The caption follows the pointer. */
export function Chart({ label, times, values, capacity, format }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(undefined);
  const [pointed, setPointed] = useState<number | null>(null);

  useEffect(() => {
    const element = box.current;
    if (!element) return undefined;
    const options: uPlot.Options = {
      width: element.clientWidth,
      height: HEIGHT,
      legend: { show: false },
      axes: [{ show: false }, { show: false }],
      cursor: { y: false, drag: { x: false, y: false }, points: { show: false } },
      scales: {
        x: { range: (_plot, first, last) => [Math.max(last - HOUR, Math.min(first, last - 60)), last] },
        y: { range: [0, capacity] },
      },
      series: [{}, { stroke: BLUE, fill: `${BLUE}30`, width: 1.5, points: { show: false } }],
      hooks: { setCursor: [({ cursor }) => setPointed(cursor.idx ?? null)] },
    };
    const chart = new uPlot(options, [[], []], element);
    plot.current = chart;
    const resizes = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height: HEIGHT }));
    resizes.observe(element);
    return () => {
      resizes.disconnect();
      chart.destroy();
    };
  }, [capacity]);
  useEffect(() => plot.current?.setData([times, values]), [times, values]);

  const at = pointed ?? values.length - 1;
  const [time, value] = [times[at], values[at]];
  const minutes = Math.max(1, Math.round(((times.at(-1) ?? 0) - (times[0] ?? 0)) / 60));
  return (
    <figure class="chart">
      <figcaption>
        <span>
          {label}{" "}
          <span class="muted">
            {pointed !== null && time ? new Date(time * 1000).toLocaleTimeString() : `${minutes} min`}
          </span>
        </span>
        <span>
          {value === undefined ? "no data yet" : `${format(value)} · ${Math.round((100 * value) / capacity)} %`}
        </span>
      </figcaption>
      <div ref={box} />
    </figure>
  );
}
