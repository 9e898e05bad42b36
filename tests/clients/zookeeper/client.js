// node-zookeeper-client. test_zookeeper.py says how it is run.
const assert = require("assert").strict;
const { once } = require("events");
const { promisify } = require("util");
const { createClient, ACL, CreateMode, Event, Exception } = require("node-zookeeper-client");

const [hosts, login] = process.argv.slice(2);
const call = (object, method, ...words) => promisify(object[method]).apply(object, words);
const fails = (promise, code) => assert.rejects(promise, (error) => error.code === code);

async function connect(chroot = "") {
  const client = createClient(hosts + chroot, { sessionTimeout: 40000, spinDelay: 500 });
  client.addAuthInfo("digest", Buffer.from(login));
  client.on("expired", () => assert.fail("a session has expired"));
  client.connect();
  await once(client, "connected");
  return client;
}

// After a reconnect, this client sends its queued requests before its login.
async function awaitConnection(client) {
  for (;;) {
    try {
      return await call(client, "exists", "/");
    } catch (error) {
      assert.ok([Exception.CONNECTION_LOSS, Exception.NO_AUTH].includes(error.code), error);
    }
  }
}

async function useNodes(client) {
  const large = Buffer.alloc(1000000, "dougong");
  await call(client, "mkdirp", "/js/a/ü");
  assert.equal((await call(client, "setData", "/js/a", large, 0)).version, 1);
  assert.ok(large.equals(await call(client, "getData", "/js/a")));
  await fails(call(client, "remove", "/js/a"), Exception.NOT_EMPTY);
  await call(client, "setACL", "/js/a/ü", ACL.READ_ACL_UNSAFE);
  assert.deepEqual(await call(client, "getACL", "/js/a/ü"), ACL.READ_ACL_UNSAFE);
  await fails(call(client, "setData", "/js/a/ü", Buffer.from("x")), Exception.NO_AUTH);

  const rename = (version) =>
    call(client.transaction().create("/js/a/b").check("/js/a", version).remove("/js/a/ü"), "commit");
  await fails(rename(7), Exception.BAD_VERSION);
  assert.deepEqual(await call(client, "getChildren", "/js/a"), ["ü"]);
  await rename(1);
  assert.deepEqual(await call(client, "getChildren", "/js/a"), ["b"]);
}

async function main() {
  const owner = await connect();
  await useNodes(owner);
  const member = await call(owner, "create", "/js/m-", CreateMode.EPHEMERAL_SEQUENTIAL);
  assert.equal(member, "/js/m-0000000001");

  const observer = await connect("/js");
  const events = [];
  for (const [method, path] of [["getData", "/a"], ["exists", "/m-0000000001"], ["getChildren", "/a"]]) {
    let watcher;
    events.push(new Promise((resolve) => (watcher = (event) => resolve(event.type))));
    await call(observer, method, path, watcher);
  }

  console.log("kill the nodes");
  await once(process.stdin, "data");
  await Promise.all([owner, observer].map(awaitConnection));

  assert.deepEqual((await call(owner, "exists", member)).ephemeralOwner, owner.getSessionId());
  await call(owner.transaction().setData("/js/a", Buffer.from("x")).remove("/js/a/b"), "commit");
  owner.close();
  const wanted = [Event.NODE_DATA_CHANGED, Event.NODE_DELETED, Event.NODE_CHILDREN_CHANGED];
  assert.deepEqual(await Promise.all(events), wanted);
  observer.close();
  console.log("done");
}

main();
