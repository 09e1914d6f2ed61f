// Package sim tests a whole cluster in one process, on a simulated clock and network. It consists only of tests.
//
// The oms, datanodes and gateways are the real ones, with their default timeouts. The clock jumps ahead whenever every
// goroutine is waiting (testing/synctest), so an hour with several hundred faults takes a minute or two.
//
// TestFaults runs the clients of the packages lin and chaos, and one that undoes deletions, while the faults of
// faults_test.go strike one after the other. TestWhoMayWrite does the same to the disks of one machine. The other
// tests are scenarios about recoveries and restores.
//
// # What is not simulated
//
//   - The files of om are real, because badger and raft-wal use the operating system directly. An om can be killed,
//     but it cannot lose power, and its disk cannot hang. integration.TestPowerLoss and the tests of om/raftnode do that.
//   - A paused server neither sends, receives nor uses its disk, but its timers go on. The tests of lin and chaos
//     stop real processes.
//   - All servers have the same clock.
//   - TestFaults uses neither secure mode nor object lock. TestStolenKey and chaos.TestSecureChaos use the first.
//
// # Repeating a failure
//
// The seed fixes the faults and the requests, but not Go's scheduler or the random timeouts of raft. So repeat a seed
// until its failure returns, and add -sim.log to see what the servers do:
//
//	go test ./integration/sim -run TestFaults -sim.seed 7 -sim.episodes 1 -count 20 -failfast
package sim
