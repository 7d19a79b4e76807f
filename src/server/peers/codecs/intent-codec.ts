/** Codecs for Intent and Intend of peer.proto, which serve transactions. */
import type { BinaryWriter } from '@bufbuild/protobuf/wire';
import {
  Intend as WireIntend,
  Intent as WireIntent,
  type Version as WireVersion,
} from '../../../../generated/quorate/internal/v1/peer.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { isDecisionKey } from '../../../model/decision-key.ts';
import type { Version } from '../../../model/version.ts';
import type { Intent, IntentRequest } from '../../protocol/intent-messages.ts';
import { check, type PeerReader, validKey, versionOf } from './peer-record-codec.ts';

type KeyRequest = Exclude<IntentRequest, { readonly operation: 'list-intents' }>;

export function writeIntend(writer: BinaryWriter, request: KeyRequest): void {
  const intent = request.intent && intentToWire(request.intent);
  const wire: WireIntend =
    request.operation === 'withdraw'
      ? { key: Buffer.of(), base: undefined, intent, isDeleteOnly: false }
      : {
          key: asBuffer(request.key),
          base: versionToWire(request.base),
          intent,
          isDeleteOnly: request.isDeleteOnly,
        };
  WireIntend.encode(wire, writer.fork()).join();
}

export function intendFromWire(
  operation: KeyRequest['operation'],
  wire: WireIntend | undefined,
): KeyRequest {
  check(wire !== undefined, 'a request of a transaction without its arguments');
  const intent = wire.intent && intentFromWire(wire.intent);
  if (operation === 'withdraw') {
    check(intent !== undefined, 'a withdrawal without an intent');
    return { operation, intent };
  }
  const key = intent?.key ?? validKey(wire.key);
  return {
    operation,
    key,
    base: versionFromWire(wire.base),
    intent,
    isDeleteOnly: wire.isDeleteOnly,
  };
}

export function writeIntent(writer: BinaryWriter, intent: Intent): void {
  WireIntent.encode(intentToWire(intent), writer.fork()).join();
}

export function readIntent(reader: PeerReader): Intent {
  return intentFromWire(WireIntent.decode(reader, reader.uint32()));
}

function intentToWire({ key, version, madeAt, decision }: Intent): WireIntent {
  return {
    key: asBuffer(key),
    version: versionToWire(version),
    madeAt,
    decisionKey: asBuffer(decision.key),
    absentVersion: versionToWire(decision.absentVersion),
  };
}

function intentFromWire(wire: WireIntent): Intent {
  const version = versionFromWire(wire.version);
  check(version !== undefined && isDecisionKey(wire.decisionKey), 'a malformed intent');
  const decision = { key: wire.decisionKey, absentVersion: versionFromWire(wire.absentVersion) };
  return { key: validKey(wire.key), version, madeAt: wire.madeAt, decision };
}

function versionToWire(version: Version | undefined): WireVersion | undefined {
  return (
    version && { clock: version.clock, node: version.node, number: BigInt(version.number ?? 0) }
  );
}

function versionFromWire(wire: WireVersion | undefined): Version | undefined {
  return wire && versionOf(wire.clock, wire.node, Number(wire.number));
}
