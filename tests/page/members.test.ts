// What the page says about an empty cluster, and while members die.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { accessibilityFindings, launch, open, shows, visiting } from './browser';
import { Cluster, type Member, eventually } from './cluster';

const ALL_WELL = /3 of 3 members.*one may fail/is;
const NOTICES = '[role=alert]:visible, [role=status]:visible';

const cluster = new Cluster();
let browser: Browser;

before(async () => {
  browser = await launch();
  await cluster.serves();
});
after(async () => {
  await cluster.stop();
  await browser.close();
});

/** Opens the cluster's view at a member. The page must not be loaded again during `steps`. */
function watch(member: Member, steps: (page: Page) => Promise<void>): Promise<void> {
  return visiting(browser, cluster.origin(member), {}, async (page) => {
    await open(page, '/ui/cluster');
    let loads = 0;
    page.on('load', () => loads++);
    await shows(page, '#summary', ALL_WELL);
    await steps(page);
    assert.equal(loads, 0);
  });
}

test('an empty cluster shows how to connect with each SDK', () =>
  visiting(browser, cluster.origin(), {}, async (page) => {
    await open(page, '/');
    const text = (await page.locator('main').textContent()) ?? '';
    for (const word of ['Python', 'TypeScript', 'Go', 'Java', 'Rust', cluster.file.grpc]) {
      assert.ok(text.includes(word), `${word} is missing`);
    }
    for (const view of ['cluster', 'task-queues', 'workflows', 'schedules', 'batch-jobs', 'workers']) {
      await open(page, `/ui/${view}`);
      assert.deepEqual(await accessibilityFindings(page), [], view);
    }
  }));

test("the leader dies: a follower's page shows the new one, and the leader's page says that it is stale", async () => {
  const { leader, followers } = await cluster.roles();
  await watch(followers[0], (atFollower) =>
    watch(leader, async (atLeader) => {
      await cluster.whileDead([leader], async () => {
        await shows(atFollower, '#summary', /2 of 3 members/);
        await eventually(async () => {
          const rows = await atFollower.locator('#members tbody tr').allInnerTexts();
          const rowOf = (member: Member) => rows.find((row) => row.includes(member.grpc)) ?? '';
          assert.match(rowOf(leader), /unreachable/i);
          assert.equal(followers.filter((one) => /\bleader\b/i.test(rowOf(one))).length, 1, rows.join('\n'));
        });
        await shows(atLeader, NOTICES, /not answer|not reach|lost/i);
        assert.deepEqual(await accessibilityFindings(atFollower), []);
        assert.deepEqual(await accessibilityFindings(atLeader), []);
      });
      await shows(atFollower, '#summary', ALL_WELL);
      await shows(atLeader, NOTICES, /^\s*$/);
    }),
  );
});

test('the last member says that the majority is lost', async () => {
  const { leader, followers } = await cluster.roles();
  await watch(followers[0], async (page) => {
    await cluster.whileDead([leader, followers[1]], async () => {
      await shows(page, '#summary', /1 of 3 members.*(majority|no leader)/is);
      await open(await page.context().newPage(), '/');
    });
    await shows(page, '#summary', ALL_WELL);
  });
});
