import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { MemoryTables } from '../../../../../src/server/storage/tables/memory-tables.ts';
import { tablesConformance } from '../../../../support/conformance/tables.ts';

tablesConformance('MemoryTables', () => new MemoryTables({ clock: new SystemClock() }));
