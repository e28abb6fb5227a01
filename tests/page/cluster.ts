// Runs `steadfast dev` with three nodes, and the program that fills it.

import assert from 'node:assert/strict';
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';

/** Limits each wait. Only a failing test waits so long. */
export const LIMIT_MS = 60_000;
const CHECK_INTERVAL_MS = 50;

export interface Member {
  id: number;
  pid: number;
  grpc: string;
  http: string;
}

interface DevFile {
  grpc: string;
  http: string;
  nodes: Member[];
}

/** Returns a variable that `cargo xtask check-page` sets. */
export function setting(name: string): string {
  return process.env[name] ?? assert.fail(`${name} is not set; run cargo xtask check-page`);
}

/** Repeats a check until it throws no more. After the limit, its last error fails the test. */
export async function eventually<T>(check: () => T | Promise<T>): Promise<T> {
  const deadline = Date.now() + LIMIT_MS;
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
    await pause(CHECK_INTERVAL_MS);
  }
}

/** The settings of this machine must not reach the programs. */
const environment = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(STEADFAST|TEMPORAL)_/.test(name))),
  PYTHONDONTWRITEBYTECODE: '1',
};

/** Runs a program to its end, and returns what it prints. */
export async function output(file: string, args: string[]): Promise<string> {
  return (await promisify(execFile)(file, args, { env: environment, timeout: LIMIT_MS })).stdout;
}

class Program {
  readonly child: ChildProcess;
  private output = '';

  constructor(file: string, args: string[]) {
    this.child = spawn(file, args, { env: environment, stdio: ['ignore', 'pipe', 'pipe'] });
    const collect = (chunk: Buffer) => (this.output += chunk.toString());
    this.child.stdout?.on('data', collect);
    this.child.stderr?.on('data', collect);
  }

  private get hasEnded(): boolean {
    return this.child.exitCode !== null || this.child.signalCode !== null;
  }

  async waitUntil(holds: (output: string) => boolean): Promise<void> {
    await eventually(() => {
      assert.ok(this.hasEnded || holds(this.output), this.output);
    });
    assert.ok(!this.hasEnded, this.output);
  }

  async stop(): Promise<void> {
    if (this.hasEnded) return;
    this.child.kill('SIGTERM');
    await once(this.child, 'exit');
  }
}

export class Cluster {
  readonly folder = mkdtempSync(join(tmpdir(), 'steadfast-page-'));
  private readonly dev: Program;
  private readonly isSecured: boolean;
  private workers?: Program;

  constructor(...options: string[]) {
    this.isSecured = options.includes('--access-control');
    const fixed = ['dev', '--port=0', '--http-port=0', `--data-dir=${this.folder}`];
    this.dev = new Program(setting('STEADFAST_BIN'), [...fixed, ...options]);
  }

  async serves(): Promise<void> {
    await this.dev.waitUntil(() => existsSync(join(this.folder, 'dev.json')));
  }

  /** Runs `seed.py`, whose workers continue until the cluster stops. */
  async seed(): Promise<void> {
    await this.serves();
    this.workers = new Program(setting('PAGE_PYTHON'), [join(__dirname, '../seed.py'), this.file.grpc]);
    await this.workers.waitUntil((output) => /^ready$/m.test(output));
  }

  get file(): DevFile {
    return JSON.parse(readFileSync(join(this.folder, 'dev.json'), 'utf8')) as DevFile;
  }

  get adminKey(): string {
    return readFileSync(join(this.folder, 'certs/admin-key'), 'utf8').trim();
  }

  /** Returns the origin of a node's page, or of the page of `dev` itself. */
  origin(member?: Member): string {
    return `${this.isSecured ? 'https' : 'http'}://${(member ?? this.file).http}`;
  }

  /** Runs a command of `steadfast` as an admin, and returns what it prints. */
  command(args: string[]): Promise<string> {
    const certs = join(this.folder, 'certs');
    const secured = this.isSecured ? [`--tls-ca-path=${certs}/ca.pem`, `--api-key-file=${certs}/admin-key`] : [];
    return output(setting('STEADFAST_BIN'), [...args, `--address=${this.file.grpc}`, ...secured]);
  }

  /** Returns the members with their roles, once all are healthy. */
  async roles(): Promise<{ leader: Member; followers: Member[] }> {
    return eventually(async () => {
      const printed = await this.command(['cluster', 'status', '--output=json']);
      const status = JSON.parse(printed) as { leader?: number; health: string };
      const { nodes } = this.file;
      const leader = nodes.find((node) => node.id === status.leader);
      assert.ok(leader && status.health === 'healthy', printed);
      return { leader, followers: nodes.filter((node) => node !== leader) };
    });
  }

  /** Kills nodes with SIGKILL. `dev` is paused during `check`, so that it restarts them only afterwards. */
  async whileDead(members: Member[], check: () => Promise<void>): Promise<void> {
    this.dev.child.kill('SIGSTOP');
    try {
      for (const member of members) process.kill(member.pid, 'SIGKILL');
      await check();
    } finally {
      this.dev.child.kill('SIGCONT');
    }
    await eventually(() => {
      assert.ok(this.file.nodes.every((node) => members.every((dead) => dead.pid !== node.pid)));
    });
  }

  async stop(): Promise<void> {
    await this.workers?.stop();
    await this.dev.stop();
    rmSync(this.folder, { recursive: true, force: true });
  }
}
