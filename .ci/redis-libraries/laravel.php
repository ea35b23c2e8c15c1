<?php
// Uses Laravel's queue as a program does, and throws if a job is lost. The arguments are the
// redis:// URLs of two servers of one cluster.
require 'Illuminate/Queue/autoload.php';
require 'Illuminate/Redis/autoload.php';

$queues = array_map(function (string $url) {
    $container = new Illuminate\Container\Container();
    $redis = new Illuminate\Redis\RedisManager($container, 'phpredis', ['default' => ['url' => $url]]);
    $queue = new Illuminate\Queue\RedisQueue($redis, 'laravel', 'default', 600);
    $queue->setContainer($container);
    return $queue;
}, array_slice($argv, 1));

// Every second job is delayed, and each fails twice.
$wanted = $done = [];
foreach ([100, 5000, 1000000] as $size) {
    for ($n = 0; $n < 4; $n++) {
        $text = str_pad("$n", $size, 'x', STR_PAD_LEFT);
        $n % 2 ? $queues[$n >> 1]->later(1, 'job', $text) : $queues[$n >> 1]->push('job', $text);
        $wanted[] = md5($text);
    }
}
for ($turn = $runs = 0; $queues[0]->size() > 0; $turn++) {
    if (!$job = $queues[$turn % 2]->pop()) {
        usleep(50000);
        continue;
    }
    $runs++;
    if ($job->attempts() < 3) {
        $job->release($job->attempts() - 1);
    } else {
        $done[] = md5($job->payload()['data']);
        $job->delete();
    }
}
sort($wanted);
sort($done);
if ($done !== $wanted || $runs !== 3 * count($wanted)) {
    throw new Exception(count($done) . ' of ' . count($wanted) . " jobs are done, in $runs runs");
}
