<?php
// One job of phpredis for test_cluster_changes.py, which describes the jobs.
declare(strict_types=1);

const PAUSE_US = 50000;
const TIMEOUT_SECONDS = 2;

function connect(object $settings): RedisCluster
{
    $seeds = array_map(fn ($port) => "$settings->host:$port", $settings->clusterPorts);
    return new RedisCluster(null, $seeds, TIMEOUT_SECONDS, TIMEOUT_SECONDS, false, $settings->password);
}

function writes(string $name, RedisCluster $client, object $settings): void
{
    static $number = 0;
    foreach ($settings->sets as $_) {
        $set = $settings->sets[$number % count($settings->sets)];
        if ($client->sAdd($set, "$name $number") === false) {
            throw new RedisClusterException((string) $client->getLastError());
        }
        echo "$name $number\n";
        $number++;
        usleep(PAUSE_US);
    }
}

function scans(string $name, RedisCluster $client, object $settings): void
{
    $found = [];
    array_map([$client, "ping"], $client->_masters()); // It connects, as the manual advises.
    foreach ($client->_masters() as $master) {
        $cursor = null;
        do {
            $keys = $client->scan($cursor, $master, "stock:*", $settings->scanCount);
            $found += array_flip($keys ?: []);
            usleep(PAUSE_US);
        } while ($cursor);
    }
    printf("%s %d\n", $name, count($found));
}

// RedisCluster has no shard channels, so this subscribes to the ordinary ones of the same names.
function listens(string $name, RedisCluster $client, object $settings): void
{
    // If a login times out within subscribe(), phpredis never calls back or returns.
    array_map([$client, "ping"], $client->_masters());
    $client->subscribe($settings->channels, function ($_, $channel, $message) use ($name) {
        echo "$name $channel $message\n";
    });
}

$settings = json_decode(getenv("FAILOVER"));
$name = $argv[1];
[$kind, $job] = explode("/", $name);
for ($client = null; ; usleep(PAUSE_US)) {
    try {
        // A worker keeps its object whatever happens, and a web request makes its own.
        if ($client === null || !str_contains($kind, "worker")) {
            $client = connect($settings);
        }
        $job($name, $client, $settings);
    } catch (RedisClusterException | RedisException $error) {
        fwrite(STDERR, "$name {$error->getMessage()}\n");
        $client?->close(); // Otherwise it may skip the nodes that it has lost, even if that is all.
    }
}
