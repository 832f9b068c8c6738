import { computed, effect, signal } from '@preact/signals';

function watchMedia(query: string) {
  const media = matchMedia(query);
  const matches = signal(media.matches);
  media.addEventListener('change', () => {
    matches.value = media.matches;
  });
  return matches;
}

export const prefersStillness = watchMedia('(prefers-reduced-motion: reduce)');
export const isPhone = watchMedia('(max-width: 760px)');
const prefersDark = watchMedia('(prefers-color-scheme: dark)');
const chosen = signal(localStorage.getItem('skep-theme'));

const theme = computed(() => chosen.value ?? (prefersDark.value ? 'dark' : 'light'));

export function toggleTheme(): void {
  chosen.value = theme.value === 'dark' ? 'light' : 'dark';
  localStorage.setItem('skep-theme', chosen.value);
}

effect(() => {
  document.documentElement.dataset.theme = theme.value;
});

/** The theme's colours by name. A canvas cannot use CSS variables. */
export const palette = computed(() => {
  void theme.value;
  const known = new Map<string, string>();
  return (name: string): string => {
    if (!known.has(name))
      known.set(name, getComputedStyle(document.documentElement).getPropertyValue(`--${name}`));
    return known.get(name)!;
  };
});

/** Sizes a canvas for the screen's pixel density, clears it, and returns its context. */
export function freshContext(
  canvas: HTMLCanvasElement,
  width: number,
  height: number,
): CanvasRenderingContext2D {
  const [wide, high] = [Math.round(width * devicePixelRatio), Math.round(height * devicePixelRatio)];
  if (canvas.width !== wide || canvas.height !== high) Object.assign(canvas, { width: wide, height: high });
  const context = canvas.getContext('2d')!;
  context.setTransform(devicePixelRatio, 0, 0, devicePixelRatio, 0, 0);
  context.clearRect(0, 0, width, height);
  return context;
}
