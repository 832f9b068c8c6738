/** Test helpers for other packages: a control API with fake machines and a virtual clock. */
export { MemoryLauncher } from './memory-launcher.ts';
export { createVirtualHost } from './virtual-host.ts';
export { ADMIN_TOKEN, createWorld, FakeAgent, VIEWER_TOKEN, type World } from './world.ts';
