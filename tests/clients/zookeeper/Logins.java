// Logs in with Java's client, and prints a line for each login with all that it got.
// A line of the input has an address, "tls" or "plain", a user and a password, between spaces.
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.concurrent.*;
import javax.security.auth.login.*;
import org.apache.zookeeper.*;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.client.ZKClientConfig;

public class Logins {
    static class Client extends ZooKeeper {
        Client(String address, Watcher watcher, ZKClientConfig config) throws Exception {
            super(address, 40000, watcher, config);
        }

        // Version 3.8 has no public way to do this.
        void loseConnection() throws Exception {
            var field = ClientCnxn.class.getDeclaredField("sendThread");
            var close = field.getType().getDeclaredMethod("testableCloseSocket");
            field.setAccessible(true);
            close.setAccessible(true);
            close.invoke(field.get(cnxn));
            sync("/", (code, path, context) -> {}, null); // This wakes the thread.
        }
    }

    static void configure(String user, String password) {
        var entry = new AppConfigurationEntry(
            "org.apache.zookeeper.server.auth.DigestLoginModule",
            AppConfigurationEntry.LoginModuleControlFlag.REQUIRED,
            Map.of("username", user, "password", password));
        Configuration.setConfiguration(new Configuration() {
            public AppConfigurationEntry[] getAppConfigurationEntry(String name) {
                return new AppConfigurationEntry[] {entry};
            }
        });
    }

    static Object outcome(Callable<Object> request) throws Exception {
        try {
            return request.call();
        } catch (KeeperException e) {
            return e.code();
        }
    }

    static Object sorted(List<?> items) {
        return items.stream().map(item -> item.toString().trim()).sorted().toList();
    }

    static List<Object> visit(String address, boolean isTls) throws Exception {
        var verdicts = new LinkedBlockingQueue<KeeperState>();
        var config = new ZKClientConfig();
        if (isTls) {
            config.setProperty("zookeeper.client.secure", "true");
            config.setProperty("zookeeper.clientCnxnSocket", ClientCnxnSocketNetty.class.getName());
        }
        Watcher watcher = event -> {
            var state = event.getState();
            if (state == KeeperState.SaslAuthenticated || state == KeeperState.AuthFailed) {
                verdicts.add(state);
            }
        };
        try (var zk = new Client(address, watcher, config)) {
            var got = new ArrayList<Object>(List.of(verdicts.take()));
            if (got.contains(KeeperState.AuthFailed)) {
                got.add(zk.getState());
                return got;
            }
            var acl = ZooDefs.Ids.CREATOR_ALL_ACL;
            got.add(sorted(zk.whoAmI()));
            got.add(outcome(() -> zk.create("/java", null, acl, CreateMode.PERSISTENT)));
            got.add(outcome(() -> sorted(zk.getACL("/java", null))));
            if (got.contains("/java")) {
                // The next connection logs in again, and restores a watch that needs that login.
                var change = new CompletableFuture<Object>();
                zk.getData("/java", e -> {
                    if (e.getPath() != null) {
                        change.complete(e.getType());
                    }
                }, null);
                zk.loseConnection();
                got.add(verdicts.take());
                zk.setData("/java", null, -1);
                got.add(change.get());
            }
            return got;
        }
    }

    public static void main(String[] args) throws Exception {
        for (var input = new Scanner(System.in, StandardCharsets.UTF_8); input.hasNextLine();) {
            String[] words = input.nextLine().split(" ");
            configure(words[2], words[3]);
            System.out.println(visit(words[0], words[1].equals("tls")));
        }
        System.exit(0);
    }
}
