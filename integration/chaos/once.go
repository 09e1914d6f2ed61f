package chaos

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// lane is a group of servers that go through their failpoints one after the other, in parallel with the
// other lanes. All gateways are one lane, all oms are one, and each datanode is one.
type lane struct {
	servers    []*server
	failpoints []string // remaining ones; the first one is active if armed is true
	armed      bool
	first      time.Time // when the failpoint was armed for the first time
	since      time.Time // for the last time
}

const (
	// perFailpoint limits the wait until a failpoint is reached.
	perFailpoint = 2 * time.Minute
	// rearm is the time after which an om that needed no snapshot, because the log had everything, is
	// wiped again. By then the log has been truncated.
	rearm = 15 * time.Second
)

// once lets a server die at each of the failpoints while the load continues.
func (f *faults) once(ctx context.Context, failpoints []string) error {
	lanes := f.lanes(failpoints)
	for ctx.Err() == nil {
		busy := false
		for _, l := range lanes {
			if err := f.drive(ctx, l); err != nil {
				return err
			}
			busy = busy || len(l.failpoints) > 0
		}
		if !busy {
			return nil
		}
		f.run.sleep(10 * time.Millisecond)
	}
	for _, l := range lanes {
		f.run.report.Missed = append(f.run.report.Missed, l.failpoints...)
	}
	return nil
}

// lanes distributes the failpoints.
func (f *faults) lanes(failpoints []string) []*lane {
	oms, gateways := &lane{servers: f.fleet.idle(om)}, &lane{servers: f.fleet.idle(gateway)}
	lanes := []*lane{oms, gateways}
	for _, s := range f.fleet.idle(datanode) {
		lanes = append(lanes, &lane{servers: []*server{s}})
	}
	next := 2
	for _, p := range failpoints {
		l := gateways
		switch roleOf(p) {
		case om:
			l = oms
		case datanode:
			l = lanes[2+next%(len(lanes)-2)]
			next++
		}
		l.failpoints = append(l.failpoints, p)
	}
	return lanes
}

// drive arms the next failpoint of a lane, or checks whether the armed one was reached.
func (f *faults) drive(ctx context.Context, l *lane) error {
	if len(l.failpoints) == 0 {
		return nil
	}
	failpoint := l.failpoints[0]
	if !l.armed {
		l.first = time.Now()
		return f.arm(l, failpoint)
	}
	died := false
	for _, s := range l.servers {
		how, ended := s.Ended()
		died = died || ended
		if ended && !killed(how) {
			f.run.violate("%s ended by itself (%v), not at %s: %s", s.Name, cmp.Or(how, errExitZero), failpoint, s.Tail(500))
		}
	}
	switch took := time.Since(l.first); {
	case died:
		f.note("died at %s after %v", failpoint, took.Round(time.Millisecond))
	case took >= perFailpoint:
		f.note("did not come to %s in %v", failpoint, perFailpoint)
	case (isSnapshotFailpoint(failpoint) || failpoint == rebuildFailpoint) && time.Since(l.since) > rearm:
		return f.arm(l, failpoint)
	default:
		return nil
	}
	if died {
		f.kills++
	} else {
		f.run.report.Missed = append(f.run.report.Missed, failpoint)
	}
	l.failpoints, l.armed = l.failpoints[1:], false
	if !isSnapshotFailpoint(failpoint) && len(l.failpoints) > 0 {
		return nil // arming the next failpoint starts them
	}
	for _, s := range l.servers {
		if err := s.restart(); err != nil {
			return err
		}
	}
	if isSnapshotFailpoint(failpoint) { // an om that died in the middle of a snapshot must recover from it
		for _, s := range l.servers {
			if err := s.WaitReady(ctx); err != nil {
				return fmt.Errorf("%s after it died at %s: %w", s.Name, failpoint, err)
			}
		}
	}
	return nil
}

// isSnapshotFailpoint reports whether a failpoint is reached only if an om needs a snapshot.
func isSnapshotFailpoint(failpoint string) bool {
	return strings.HasPrefix(failpoint, "om/snapshot") || strings.HasPrefix(failpoint, "om/restore")
}

// removedFor returns the pattern of the container files that a datanode must lack to reach a failpoint, or "".
func removedFor(failpoint string) string {
	switch failpoint {
	case rebuildFailpoint:
		return "*-*"
	case "dn/reconcile-mid":
		return "*"
	}
	return ""
}

// arm starts the servers of a lane so that the first one that reaches failpoint dies there. For failpoints in
// snapshots it wipes the last om. It is always the same one, because two wiped oms would be a majority.
// For a rebuild or a repair it removes files of the datanode.
func (f *faults) arm(l *lane, failpoint string) error {
	signal(l.servers)
	for i, s := range l.servers {
		s.Kill()
		s.armed, s.Env = failpoint, []string{"MINI_OZONE_FAILPOINTS=" + failpoint + "=kill"}
		if isSnapshotFailpoint(failpoint) && i == len(l.servers)-1 {
			if err := os.RemoveAll(s.dir); err != nil {
				return err
			}
		}
		if pattern := removedFor(failpoint); pattern != "" {
			files, _ := filepath.Glob(filepath.Join(s.dir, "containers", pattern)) // the pattern is valid
			for _, path := range files {
				if err := os.Remove(path); err != nil {
					return err
				}
			}
		}
		if err := s.Start(); err != nil {
			return err
		}
	}
	l.armed, l.since = true, time.Now()
	return nil
}
