// Curator's mutex, leader latch and cache. test_zookeeper.py says how it is run.

import java.util.List;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.SessionConnectionStateErrorPolicy;
import org.apache.curator.retry.RetryForever;

public class Recipes {
    static final int TIMEOUT_MS = 40000;
    static final int ROUNDS = 25;
    static final BlockingQueue<String> changes = new LinkedBlockingQueue<>();

    static void check(Object got, Object wanted, String what) {
        if (!Objects.equals(got, wanted)) {
            throw new AssertionError(what + ": got " + got + ", wanted " + wanted);
        }
    }

    static CuratorFramework connect(String hosts, String login) {
        var client = CuratorFrameworkFactory.builder()
            .connectString(hosts)
            .authorization("digest", login.getBytes())
            .namespace("curator")
            .sessionTimeoutMs(TIMEOUT_MS)
            .retryPolicy(new RetryForever(50))
            .connectionStateErrorPolicy(new SessionConnectionStateErrorPolicy())
            .build();
        client.start();
        return client;
    }

    static int count(CuratorFramework client) throws Exception {
        return Integer.parseInt(new String(client.getData().forPath("/count")));
    }

    // Only the mutex keeps these threads from losing each other's updates.
    static FutureTask<Void> startCounting(CuratorFramework client) {
        var mutex = new InterProcessMutex(client, "/mutex");
        var task = new FutureTask<Void>(() -> {
            for (int round = 0; round < ROUNDS; round++) {
                mutex.acquire();
                client.setData().forPath("/count", String.valueOf(count(client) + 1).getBytes());
                mutex.release();
            }
            return null;
        });
        var thread = new Thread(task);
        thread.setDaemon(true);
        thread.start();
        return task;
    }

    static void startCache(CuratorFramework client) {
        var cache = CuratorCache.build(client, "/cached");
        cache.listenable().addListener((type, before, after) -> {
            var node = after == null ? before : after;
            changes.add(type + " " + node.getPath() + " " + new String(node.getData()));
        });
        cache.start();
    }

    public static void main(String[] words) throws Exception {
        var first = connect(words[0], words[1]);
        var second = connect(words[0], words[1]);
        first.transaction().forOperations(
            first.transactionOp().create().forPath("/count", "0".getBytes()),
            first.transactionOp().create().forPath("/cached", "top".getBytes()));
        startCache(second);
        check(changes.take(), "NODE_CREATED /cached top", "the cache");
        first.create().forPath("/cached/a", "1".getBytes());
        check(changes.take(), "NODE_CREATED /cached/a 1", "the cache");

        var leader = new LeaderLatch(first, "/latch", "first");
        var heir = new LeaderLatch(second, "/latch", "second");
        leader.start();
        leader.await();
        heir.start();
        while (heir.getOurPath() == null) {
            Thread.sleep(10);
        }

        var held = new InterProcessMutex(first, "/mutex");
        held.acquire();
        var rival = new InterProcessMutex(second, "/mutex");
        check(rival.acquire(50, TimeUnit.MILLISECONDS), false, "a second holder");
        var counters = List.of(startCounting(first), startCounting(second), startCounting(second));

        System.out.println("kill the nodes");
        System.in.read();

        check(count(second), 0, "the count while the mutex is held");
        held.release();
        for (var counter : counters) {
            counter.get();
        }
        check(count(first), counters.size() * ROUNDS, "the count");

        first.setData().forPath("/cached/a", "2".getBytes());
        check(changes.take(), "NODE_CHANGED /cached/a 2", "the cache");
        first.delete().forPath("/cached/a");
        check(changes.take(), "NODE_DELETED /cached/a 2", "the cache");

        check(heir.getLeader().getId(), "first", "the leader");
        check(leader.hasLeadership() && !heir.hasLeadership(), true, "one leader");
        first.close();
        heir.await();
        second.close();
        System.out.println("done");
    }
}
