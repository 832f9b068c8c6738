/** The charts of a study: completion curves with bands, and one dot per run. */

import type { RunMetricName, StudyAnswer } from '@skep/contract';
import { formatMetric } from '@skep/contract/study/metric-format';
import { metricNamed } from '@skep/contract/study/metric-names';
import { roundStep } from '@skep/contract/study/readings';
import { formatDuration } from '../model/format.ts';
import { useSize } from '../shell/hooks.ts';
import { linkTo } from '../shell/route.ts';

export type Variant = StudyAnswer['variants'][number];

const COLOUR_COUNT = 6;
export const colourOf = (place: number) => `var(--v${place % COLOUR_COUNT})`;
export const formatValue = (metric: string, value: number) =>
  formatMetric(value, metricNamed(metric as RunMetricName).unit);

interface CurvesProps {
  readonly variants: readonly Pick<Variant, 'name' | 'curve'>[];
  readonly limitMs?: number | undefined;
  /** The place of the variant to stress. */
  readonly lit?: number | undefined;
}

export function Curves({ variants, limitMs, lit }: CurvesProps) {
  const { ref, width, height } = useSize<HTMLDivElement>();
  const slowestMs = Math.max(...variants.flatMap(({ curve }) => curve.map(({ highMs }) => highMs)));
  // A distant limit would squeeze the curves into a corner.
  const shownLimitMs = limitMs !== undefined && limitMs < 2.5 * slowestMs ? limitMs : undefined;
  const stepMs = roundStep(Math.max(1, slowestMs, shownLimitMs ?? 0), Math.max(3, width / 100));
  const steps = Math.floor(Math.max(slowestMs, shownLimitMs ?? 0) / stepMs) + 1;
  const x = (ms: number) => 44 + (ms / (steps * stepMs)) * (width - 68);
  const y = (share: number) => height - 24 - share * (height - 40);
  return (
    <div ref={ref} class="curves">
      {width > 0 && (
        <svg
          width={width}
          height={height}
          role="img"
          aria-label="Completion curves. The main figures are also given as text."
        >
          {[0, 0.25, 0.5, 0.75, 1].map((share) => (
            <g key={share}>
              <path class="grid" d={`M44 ${y(share)}H${width - 24}`} />
              <text class="axis" x="38" y={y(share) + 4} text-anchor="end">
                {100 * share} %
              </text>
            </g>
          ))}
          {Array.from({ length: steps + 1 }, (_, step) => (
            <text key={step} class="axis" x={x(step * stepMs)} y={height - 7} text-anchor="middle">
              {step * stepMs < 1_000 && step > 0
                ? formatDuration(step * stepMs)
                : `${(step * stepMs) / 1_000} s`}
            </text>
          ))}
          {shownLimitMs !== undefined && (
            <>
              <path class="limit" d={`M${x(shownLimitMs)} 8V${height - 24}`} />
              <text x={x(shownLimitMs) - 6} y={y(0.1)} font-size="12" text-anchor="end">
                limit
              </text>
            </>
          )}
          {variants.map(({ name, curve }, place) => {
            if (curve.length === 0) return null;
            // The share stays level until the next download completes.
            const edge = (key: 'ms' | 'lowMs' | 'highMs') =>
              curve.flatMap((point, at) =>
                [curve[at - 1]?.share ?? 0, point.share].map(
                  (share) => `${x(point[key]).toFixed(1)} ${y(share).toFixed(1)}`,
                ),
              );
            const rest = curve.at(-1)!.share === 1 ? `H${width - 24}` : '';
            return (
              <g
                key={name}
                class={lit === undefined ? '' : lit === place ? 'lit' : 'dim'}
                style={{ color: colourOf(place) }}
              >
                <path class="band" d={`M${[...edge('lowMs'), ...edge('highMs').reverse()].join('L')}Z`} />
                <path
                  class="curve"
                  d={`M${edge('ms').join('L')}${rest}`}
                  stroke-dasharray={place >= COLOUR_COUNT ? '6 4' : undefined}
                />
              </g>
            );
          })}
        </svg>
      )}
    </div>
  );
}

/** The values that the strips of all variants must cover. */
export function rangeOf(
  variants: readonly Variant[],
  metric: string,
  limit: number | undefined,
): [number, number] {
  const values = variants.flatMap(({ runs }) => runs.flatMap((run) => run.values[metric] ?? []));
  if (values.length === 0) return [0, 1];
  const [low, high] = [Math.min(...values), Math.max(...values)];
  return limit === undefined || limit > 2 * high
    ? [low, high]
    : [Math.min(low, limit), Math.max(high, limit)];
}

interface StripProps {
  readonly runs: Variant['runs'];
  readonly metric: string;
  readonly range: readonly [number, number];
  readonly limit: number | undefined;
  readonly colour: string;
}

/** One dot per run. A dot is a link to the run's replay. A run without a value goes to the right end. */
export function Strip({ runs, metric, range: [low, high], limit, colour }: StripProps) {
  const whenInfinite = metric && metricNamed(metric as RunMetricName).whenInfinite;
  const x = (value: number | undefined) =>
    `${value === undefined ? 98 : 3 + 90 * (high > low ? (value - low) / (high - low) : 0.5)}%`;
  return (
    <svg class="strip" style={{ color: colour }} role="group" aria-label="Runs">
      <line class="grid" x2="100%" y1="17" y2="17" />
      {limit !== undefined && limit >= low && limit <= high && (
        <line class="limit" x1={x(limit)} x2={x(limit)} y2="34" />
      )}
      {runs.map(({ id, seed, verdict, values: { [metric]: value } }, place) => {
        // An inconclusive run has no values at all.
        const lack = (verdict !== 'inconclusive' && whenInfinite) || 'no value';
        const label = `Seed ${seed}: ${value === undefined ? lack : formatValue(metric, value)}, ${verdict}. Replay it.`;
        return (
          <a
            key={id}
            href={linkTo({ view: 'cluster', run: id, t: undefined, node: undefined })}
            aria-label={label}
          >
            <circle class={verdict} cx={x(value)} cy={9 + 16 * ((0.5 + place * 0.618) % 1)} r="4.5">
              <title>{label}</title>
            </circle>
          </a>
        );
      })}
    </svg>
  );
}
