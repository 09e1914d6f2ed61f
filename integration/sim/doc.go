// Package sim tests a whole cluster in one process, on a simulated clock and network. It consists only of tests.
//
// The oms, datanodes and gateways are the real ones, with their default timeouts. The clock jumps ahead whenever every
// goroutine is waiting (testing/synctest), so an hour with several hundred faults takes a minute or two.
//
// TestFaults runs episodes of about twenty simulated minutes, each with a new cluster. The clients are those of the
// packages lin and chaos, one that undoes deletions, and one whose keys rest once they are written (stories_test.go).
//
//  1. A fault is aimed at each critical step (steps_test.go). The episode fails if a step's count of faults is zero.
//  2. The faults of faults_test.go strike in a random order. With an odd seed, a recovery or a restore follows.
//  3. The disks become full.
//  4. The cluster rests for longer than every grace period (rest_test.go).
//  5. The audit reads everything.
//
// The tests in assembly_test.go run "ozone server" on simulated machines (machine_test.go).
//
// TestWhoMayWrite lets faults strike the disks of one machine. TestUnattended leaves a store alone for months, see
// docs/internals/testing.md. The other tests are scenarios about recoveries and restores.
//
// # What is not simulated
//
//   - The files of om are real, because badger and raft-wal use the operating system directly. An om can be killed,
//     but it cannot lose power, and its disk cannot hang. The tests of integration/disks and om/raftnode do that.
//   - Labels, keys and the journal are real files too, see standalone/DESIGN.md.
//   - A paused server neither sends, receives nor uses its disk, but its timers go on. The tests of lin and chaos
//     stop real processes.
//   - All servers have the same clock.
//   - TestFaults does not use secure mode. TestStolenKey and chaos.TestSecureChaos do.
//
// # Repeating a failure
//
// The seed fixes the faults and the requests, but not Go's scheduler or the random timeouts of raft. So repeat a seed
// until its failure returns, and add -sim.log to see what the servers do:
//
//	MINI_OZONE_SEED=7 go test ./integration/sim -run TestFaults -sim.episodes 1 -count 20 -failfast
package sim
