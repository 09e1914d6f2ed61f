// Package faults contains only tests. They run a fixed workload on the real programs again and again, each time with
// one other fault: a system call on a file fails, a bit of a file flips, or a sector is lost.
// docs/internals/testing.md describes them. Another test checks the order of the syncs of each part that writes files.
package faults
