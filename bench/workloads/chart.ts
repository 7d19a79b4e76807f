/** Draws throughput as SVG bar charts: a row of panels per client, and a panel per caller count. */
import { formatCount } from '../../src/cli/framework/progress-line.ts';
import type { WorkloadResult } from './report.ts';
import type { ClientName } from './workload.ts';

const clientTitles: Readonly<Record<ClientName, string>> = {
  'grpc-go': 'Go: grpc-go for both stores',
  'grpc-go-pipeline': 'Go: Pipeline streams for Quorate, unary calls for etcd',
  node: 'Node.js: typed client and etcd3',
};

const margin = 16;
const panelWidth = 290;
const labelWidth = 52;
const barWidthMax = 130;
const barPitch = 15;
const groupGap = 9;
const linePitch = 20;
const quorateColors = ['#0072b2', '#e69f00', '#009e73', '#cc79a7'];
const etcdColor = '#999999';

/** Returns a standalone SVG document. Each panel has its own scale, which starts at zero. */
export function drawChart(results: readonly WorkloadResult[]): string {
  const clusters = distinct(results, 'cluster');
  const callerCounts = distinct(results, 'callers');
  const title = 'Operations per second (scaled per panel)';
  const parts = [text(margin, 24, title, 'bold')];
  let y = 24;
  for (const cluster of clusters) {
    y += linePitch;
    parts.push(bar(margin, y, 13, colorOf(cluster, clusters)), text(margin + 20, y, cluster));
  }
  for (const client of distinct(results, 'client')) {
    const clientRows = results.filter((row) => row.client === client);
    y += 1.5 * linePitch;
    parts.push(text(margin, y, clientTitles[client], 'bold'));
    y += linePitch;
    for (const [column, callers] of callerCounts.entries()) {
      const x = margin + column * panelWidth;
      const rows = clientRows.filter((row) => row.callers === callers);
      parts.push(text(x + labelWidth, y, callers === 1 ? '1 caller' : `${callers} callers`));
      parts.push(...drawPanel(x, y + linePitch, rows, clusters));
    }
    y += distinct(clientRows, 'workload').length * groupHeight(clusters);
  }
  const [width, height] = [2 * margin + callerCounts.length * panelWidth, y + margin];
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img" font-family="sans-serif" font-size="12">
<title>${title}</title>
<rect width="100%" height="100%" fill="#ffffff"/>
${parts.join('\n')}
</svg>
`;
}

function drawPanel(
  x: number,
  top: number,
  rows: readonly WorkloadResult[],
  clusters: readonly string[],
): readonly string[] {
  const workloads = distinct(rows, 'workload');
  const rateMax = Math.max(1, ...rows.map(({ callsPerSecond }) => callsPerSecond));
  return rows.flatMap(({ workload, cluster, callsPerSecond, ratio = Number.NaN }) => {
    const position = clusters.indexOf(cluster);
    const y = top + workloads.indexOf(workload) * groupHeight(clusters) + position * barPitch;
    const width = Math.round((barWidthMax * callsPerSecond) / rateMax);
    const suffix = Number.isFinite(ratio) ? ` (${ratio.toFixed(2)}×)` : '';
    return [
      ...(position === 0 ? [text(x, y, workload)] : []),
      bar(x + labelWidth, y, width, colorOf(cluster, clusters)),
      text(x + labelWidth + width + 4, y, `${formatCount(callsPerSecond)}${suffix}`),
    ];
  });
}

function distinct<Item, Field extends keyof Item>(
  items: readonly Item[],
  field: Field,
): Item[Field][] {
  return [...new Set(items.map((item) => item[field]))];
}

function groupHeight(clusters: readonly string[]): number {
  return clusters.length * barPitch + groupGap;
}

function colorOf(cluster: string, clusters: readonly string[]): string {
  if (cluster.startsWith('etcd')) return etcdColor;
  return quorateColors[clusters.indexOf(cluster)] ?? '#000000';
}

function bar(x: number, baseline: number, width: number, color: string): string {
  return `<rect x="${x}" y="${baseline - 11}" width="${width}" height="13" fill="${color}"/>`;
}

function text(x: number, y: number, content: string, weight = 'normal'): string {
  const escaped = content.replace(/[&<>]/g, (character) => `&#${character.charCodeAt(0)};`);
  return `<text x="${x}" y="${y}" font-weight="${weight}">${escaped}</text>`;
}
