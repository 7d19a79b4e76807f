/**
 * A node's colour throughout the page. Consecutive nodes get distant hues at any cluster size. The
 * style sheet sets lightness and chroma for the colour scheme.
 */
export function nodeColour(index: number): string {
  const hue = hues[index] ?? (index * goldenAngle) % 360;
  return `oklch(var(--node-lightness) var(--node-chroma) ${hue})`;
}

const hues = [255, 70, 170, 345, 300, 110, 25, 215];
const goldenAngle = 137.5;
