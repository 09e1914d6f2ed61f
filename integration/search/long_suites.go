package main

import (
	"fmt"
	"slices"
)

// longSuites returns the long forms of the tests that try to lose data, the quick ones first. Together they take most
// of a day.
func longSuites() []suite {
	chaos := func(test string, flags ...string) []string {
		return append([]string{"-run", "^" + test + "$", "./integration/chaos"}, flags...)
	}
	return append([]suite{
		{name: "stalls", what: "datanode killed or frozen: longest read / write", want: "1 s / 2 s",
			args: chaos("TestDatanodeStalls", "-chaos.strict"), say: `FIGURE`},
		{name: "console-search", what: "the console reads 100,000 names / a million", want: "5 s / no more memory",
			args: []string{"-run", "^(TestSearchSpeed|TestSearchMemory)$", "./integration/console", "-console.measure"},
			say:  `with loading|MiB after`},
		{name: "failover", what: "leader killed or frozen, next acknowledged write", want: "p50 1.5 s, p99 3 s",
			env: []string{"MINI_OZONE_FAILOVERS=100"}, args: []string{"-run", "^TestFailOver$", "./integration/cluster"}, say: `next acknowledged write`},
		{name: "connections", what: "idle connections / active clients of a gateway", want: "10,000 / 2,000, 40 KiB each",
			args: []string{"-run", "^TestManyConnections$", "./integration/programs", "-connections.idle=10000", "-connections.active=2000", "-connections.for=30s"},
			say:  `idle connections|clients`},
		{name: "rolling", what: "planned transfer, rolling restart", want: "0 failed requests",
			args: []string{"-run", "Rolling|Transfer", "./integration/cluster"}, say: `requests|transfer`},
		{name: "power", what: "power-loss states of the memory disk", want: "0 of 100,000 with loss",
			args: []string{"-run", "^TestPowerLossStates$", "./datanode/store", "-power.states=100000"}, say: `states after a power loss`},
		{name: "powerclient", what: "power losses under whole-client histories", want: "0 of 10,000 with loss",
			args: []string{"-run", "^TestHistoriesWithPowerLoss$", "./internal/client", "-power.losses=10000"}, say: `power losses`},
		{name: "rig", what: "power losses of om and the whole cluster", want: "0 of 200 with loss",
			args: []string{"-run", "^TestPowerLoss$", "./integration/disks", "-power.cuts=200"}, say: `cuts in`},
		{name: "damage", what: "bit flips and cuts of a datanode's files: wrong bytes, loss", want: "0 of 2,000",
			args: []string{"-run", "^TestDamagedReplica$", "./internal/client", "-damage.cases=2000"}, say: `killed|running|stopped`},
		{name: "omdamage", what: "bit flips and cuts of an om's files, gone on from", want: "0 of 2,000",
			args: []string{"-run", "^TestDamageIsRefusedOrHarmless$", "./om/raftnode", "-damage.cases=2000"}, say: `killed|stopped`},
		{name: "repair", what: "bit flips and cuts of any file of one of six servers: wrong bytes, unrepaired", want: "0 of 2,000",
			args: chaos("TestDamageIsRepaired", "-chaos.damage=2000", "-chaos.damage.clusters=3", "-parallel=3"), say: `FIGURE|joined anew|harmless|written back|another name`},
		{name: "schedules", what: "simulated faults during conversions and rebuilds: lost or unfinished", want: "0 of 5,000",
			args: []string{"-run", "^TestRandomSchedules$", "./om/repair", "-schedules=5000"}},
		{name: "many", what: "om with 1,000,000 keys: restart / snapshot install", want: "5 s / 10 s",
			args: []string{"-run", "^TestRestartWithManyKeys$", "./om/raftnode", "-many.keys=1000000"}, say: `leads again|installed`},
		{name: "lin-long", what: "linearizability runs with faults", want: "0 of 60 violated or unknown",
			args: []string{"-run", "^TestLinearizable$", "./integration/lin", "-lin.runs=60", "-lin.duration=45s", "-lin.strict"},
			say:  `requests acknowledged`},
		{name: "lost", what: "datanode lost for good, 10 GiB", want: "10 min",
			args: chaos("TestDatanodeLost", "-chaos.strict", "-chaos.lost=10737418240"), say: `FIGURE`},
		{name: "kills", what: "random kill -9 under load, acknowledged writes lost", want: "0 in 2,000",
			args: chaos("TestKills", "-chaos.kills=2000"), say: `operations|processes killed|violations`},
		{name: "disk-pairs", what: "any two of four disks lost, every pair", want: "every byte read back, and rebuilt",
			args: []string{"-run", "^TestAnyTwoOfFourDisks$", "./integration/disks", "-erasure.pairs"}, say: `losing`},
		{name: "encoding", what: "an hour of all faults during erasure coding", want: "0 violations",
			args: chaos("TestEncodingChaos", "-chaos.duration=1h"), say: `operations|faults  |stored|violations`},
		{name: "chaos-long", what: "an hour of all faults together", want: "0 violations",
			args: chaos("TestChaos", "-chaos.duration=1h"), say: `operations|faults  |stored|violations`},
		{name: "idle", what: "a store on four disks is left alone", want: "no use of its disks",
			args: []string{"-run", "^TestIdleDisks$", "./integration/disks", "-idle.for=4m"}},
		{name: "pauses", what: "a disk hangs or dies, with 1,000,000 keys", want: "short pauses",
			args: []string{"-run", "^TestPauses$", "./integration/disks", "-pause.keys=1000000"}},
		{name: "growth", what: "a server grows into a cluster, with 1,000,000 keys", want: "S3 is back within a minute",
			args: []string{"-run", "^TestGrowthPause$", "./integration/cluster", "-growth.keys=1000000"}},
		{name: "outage", what: "the target of a replication is gone for a simulated day", want: "catches up",
			args: []string{"-run", "^TestTargetIsGoneForLong$", "./integration/sim", "-sim.outage=24h"}},
		{name: "unattended", what: "90 simulated days of five stores that nobody looks after", want: "0 violations",
			args: []string{"-run", "^TestUnattended$", "./integration/sim", "-sim.days=90"}, say: `FIGURE|VIOLATION`},
		{name: "sim-long", what: "a simulated week of all faults", want: "0 violations",
			args: []string{"-run", "^TestFaults$", "./integration/sim", "-sim.episodes=504"}},
	}, slices.Concat(faults("secure", 1), faults("one-disk", 1), faults("three-oms", 2), faults("six-disks", 4))...)
}

// faults returns all single faults of a layout, in parts of which each fits in a job of the nightly workflow.
func faults(layout string, parts int) (all []suite) {
	for part := range parts {
		all = append(all, suite{name: fmt.Sprintf("%s-%d", layout, part+1),
			what: "every single fault of a file, " + layout, want: "0 wrong answers, all heal",
			args: []string{"-run", "^TestEveryFault$/" + layout, "./integration/faults", "-faults.for=24h",
				"-faults.parallel=12", fmt.Sprint("-faults.part=", part), fmt.Sprint("-faults.of=", parts)},
			say: `faults have struck`})
	}
	return all
}
