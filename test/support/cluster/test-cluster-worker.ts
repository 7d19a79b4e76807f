/** A worker of Node's cluster module that starts a test cluster and reports its ports. */
import { freePorts } from '../../../src/testing/free-ports.ts';
import { TestCluster } from '../../../src/testing/index.ts';

const cluster = await TestCluster.start({ nodes: 2 });
await freePorts(1);
process.send?.(cluster.address('replica0'));
