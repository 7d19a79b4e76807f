import { useEffect, useState } from 'preact/hooks';
import { formatKey } from '../src/config/key-spelling.ts';
import {
  describeMissing,
  formatTrafficShare,
  type MissingReason,
  sampleLimits,
  type TrafficList,
  type TrafficReport,
  trafficLists,
} from '../src/model/traffic.ts';
import { formatCount, formatSpan } from './format.ts';
import { sampleTraffic } from './sample-traffic.ts';

const seconds = sampleLimits.durationMsDefault / 1_000;
const headings: Readonly<Record<TrafficList, string>> = {
  keys: 'Key',
  prefixes: 'Listed or watched prefix',
  callers: 'Caller',
};

/** Why a node is missing from a sample that has ended. The node may have recovered since. */
const pastReasons: Readonly<Record<MissingReason, string>> = {
  unreachable: 'was not responding during the sample',
  busy: 'was busy with other samples',
  partial: 'joined the sample late',
};

/** Shows the busiest keys and callers. Samples only when the user asks, never by polling. */
export function TrafficPanel() {
  const [report, setReport] = useState<TrafficReport>();
  const [problem, setProblem] = useState<string>();
  const [running, setRunning] = useState<AbortController>();
  const [endMs, setEndMs] = useState(0);
  useEffect(() => () => running?.abort(), [running]);
  const age = running === undefined ? `, ${formatSpan(Date.now() - endMs)} ago` : '';
  const start = async () => {
    const controller = new AbortController();
    const { signal } = controller;
    setRunning(controller);
    setReport(undefined);
    setProblem(undefined);
    const onBroken = () => (signal.aborted ? undefined : 'Sampling failed: the connection broke.');
    setProblem(await sampleTraffic(seconds, signal, setReport).catch(onBroken));
    setEndMs(Date.now());
    setRunning(undefined);
  };
  return (
    <section class="card traffic" aria-label="Busiest keys and callers">
      <div>
        <h2>Busiest keys and callers</h2>
        <p class="faint">
          {report === undefined
            ? 'Counts the requests of all nodes on demand.'
            : totalsOf(report) + age}
        </p>
      </div>
      <button type="button" onClick={() => (running === undefined ? start() : running.abort())}>
        {running === undefined ? `Sample for ${seconds} s` : 'Stop'}
      </button>
      {problem !== undefined && (
        <p class="notice bad" role="alert">
          {problem}
        </p>
      )}
      {report?.missing.map((gap) => (
        <p key={gap.node} class="notice warning">
          {running === undefined
            ? `${gap.node} ${pastReasons[gap.reason]}, so requests sent to it are missing`
            : describeMissing(gap)}
          .
        </p>
      ))}
      {report !== undefined && report.callers.length > 0 && (
        <div class="lists">
          {trafficLists.map((list) => (
            <CountTable key={list} list={list} report={report} />
          ))}
        </div>
      )}
    </section>
  );
}

function totalsOf({ reads, writes, elapsedMs }: TrafficReport): string {
  const countOf = (count: number, noun: string) =>
    `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`;
  return `${countOf(reads, 'read')} and ${countOf(writes, 'write')} in ${formatSpan(elapsedMs)}`;
}

function CountTable({
  list,
  report,
}: {
  readonly list: TrafficList;
  readonly report: TrafficReport;
}) {
  if (report[list].length === 0) return null;
  return (
    <table aria-label={list}>
      {list === 'prefixes' && (
        <caption class="faint">
          Counts lists, watches and exports, including this page's, but not requests for single
          keys.
        </caption>
      )}
      <thead>
        <tr>
          <th>{headings[list]}</th>
          <th class="number">Reads</th>
          <th class="number">Writes</th>
          <th class="number">Share</th>
        </tr>
      </thead>
      <tbody>
        {report[list].map((count) => {
          const name = formatKey(count.name);
          return (
            <tr key={name}>
              <th scope="row">
                {name === '' ? <span class="faint">all keys</span> : <bdi>{name}</bdi>}
              </th>
              <td class="number">{formatCount(count.reads)}</td>
              <td class="number">{formatCount(count.writes)}</td>
              <td class="number">{formatTrafficShare(count, report.reads + report.writes)}</td>
            </tr>
          );
        })}
      </tbody>
    </table>
  );
}
