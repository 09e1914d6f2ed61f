package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// faults carries out a schedule, in one goroutine.
type faults struct {
	run   *run
	fleet *fleet
	plan  *schedule
	log   *os.File

	enough func() // ends the schedule
	done   map[Kind]int
	kills  int
}

// play carries out the steps of the schedule until ctx ends.
func (f *faults) play(ctx context.Context) error {
	for n := 0; ctx.Err() == nil; n++ {
		e := f.plan.step(n)
		if err := f.wait(ctx, e.after); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return nil
		}
		if err := f.apply(ctx, e); err != nil {
			return fmt.Errorf("%v: %w", e, err)
		}
		if f.run.cfg.Kills > 0 && f.kills >= f.run.cfg.Kills {
			f.enough()
		}
	}
	return nil
}

// note writes a line to the log of the faults.
func (f *faults) note(format string, args ...any) {
	fmt.Fprintf(f.log, "%s %s\n", time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// wait waits for d, and meanwhile ends the faults that are due.
func (f *faults) wait(ctx context.Context, d time.Duration) error {
	end := time.Now().Add(d)
	for {
		if err := f.settle(); err != nil {
			return err
		}
		left := time.Until(end)
		if left <= 0 || ctx.Err() != nil {
			return nil
		}
		f.run.sleep(min(left, 20*time.Millisecond)) // processes can die at failpoints at any time
	}
}

// settle ends the faults that are due, and finds servers that have ended.
func (f *faults) settle() error {
	var errs []error
	for _, s := range f.fleet.servers {
		how, ended := s.Ended()
		switch {
		case ended && s.armed != "" && killed(how):
			f.note("%s died at %s", s.Name, s.armed)
			f.kills++
			errs = append(errs, s.restart())
		case ended:
			f.run.violate("%s ended by itself (%v) during %v: %s", s.Name, cmp.Or(how, errExitZero), s.fault, s.Tail(500))
			errs = append(errs, s.restart())
		case s.fault != nil && !time.Now().Before(s.fault.until):
			undo := s.fault.undo
			s.fault = nil
			errs = append(errs, undo())
		}
	}
	return errors.Join(errs...)
}

// errExitZero stands for the nil with which package exec reports this exit status.
var errExitZero = errors.New("exit status 0")

// killed reports whether a process has ended by SIGKILL, as it does at a failpoint.
func killed(how error) bool {
	exit, ok := errors.AsType[*exec.ExitError](how)
	return ok && exit.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL
}

// apply carries out one step. It skips servers that already have a fault.
func (f *faults) apply(ctx context.Context, e event) error {
	var victims []*server
	for _, i := range e.victims {
		if s := f.fleet.servers[i]; s.fault == nil {
			victims = append(victims, s)
		}
	}
	if len(victims) == 0 {
		return nil
	}
	if e.kind.lossy() && !f.allowed(ctx, e) {
		return nil
	}
	f.note("%v (%s)", e, names(victims))
	f.done[e.kind]++
	if e.kind == KillAll {
		signal(victims)
	}
	for _, s := range victims {
		if err := f.strike(ctx, e, s); err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
	}
	return nil
}

func names(servers []*server) string {
	var all []string
	for _, s := range servers {
		all = append(all, s.Name)
	}
	return strings.Join(all, " ")
}

// strike causes the fault e on the server s.
func (f *faults) strike(ctx context.Context, e event, s *server) error {
	switch e.kind {
	case Kill, KillAll:
		f.kills++
		s.Kill()
		s.suffer(e, s.Start)
	case Freeze:
		s.suffer(e, s.Thaw)
		return s.Freeze()
	case Stop:
		f.stop(s)
		s.suffer(e, s.Start)
	case Roll:
		f.stop(s)
		if err := s.Start(); err != nil {
			return err
		}
		if err := s.WaitReady(context.WithoutCancel(ctx)); err != nil {
			f.run.violate("%s is not ready after it was stopped and started: %v", s.Name, err)
		}
	case Failpoint:
		s.Kill()
		f.kills++
		s.armed = e.failpoint
		s.Env = []string{fmt.Sprintf("MINI_OZONE_FAILPOINTS=%s=kill@%d", e.failpoint, e.hit)}
		s.suffer(e, s.restart) // it may not have reached the failpoint
		return s.Start()
	case WipeNode, WipeOM:
		s.Kill()
		f.kills++
		if err := os.RemoveAll(s.dir); err != nil {
			return err
		}
		s.suffer(e, s.Start)
	case Flip:
		s.Kill()
		f.kills++
		where, err := flip(s.dir, rand.New(rand.NewPCG(e.draw, 0)))
		if err != nil {
			return err
		}
		f.note("flipped %s", where)
		s.suffer(e, s.Start)
	}
	return nil
}

// stop stops a server like an operator.
func (f *faults) stop(s *server) {
	s.WaitMain()
	if err := s.Stop(); err != nil {
		f.run.violate("%s did not stop cleanly: %v", s.Name, err)
	}
}

// allowed waits for full redundancy, because the store only promises to survive the loss of one
// server's data. It returns false if there was not enough time.
func (f *faults) allowed(ctx context.Context, e event) bool {
	if f.run.cfg.Lossy > 0 && f.lost() >= f.run.cfg.Lossy {
		return false
	}
	for f.anyBusy() { // wait until everything is back
		if f.wait(ctx, 50*time.Millisecond) != nil || ctx.Err() != nil {
			return false
		}
	}
	whole := f.run.storage.redundant
	if e.kind == WipeOM {
		whole = f.run.storage.voters
	}
	began := time.Now()
	for {
		why, err := whole(ctx)
		if err == nil && why == "" {
			f.note("redundant after %v", time.Since(began).Round(time.Millisecond))
			return true
		}
		if time.Since(began) > f.run.cfg.Settle {
			f.run.violate("redundancy was not restored in %v: %s %v", f.run.cfg.Settle, why, err)
			return false
		}
		if f.wait(ctx, 200*time.Millisecond) != nil || ctx.Err() != nil {
			f.note("not redundant before the end: %s %v", why, err)
			return false
		}
	}
}

func (f *faults) lost() int { return f.done[WipeNode] + f.done[WipeOM] + f.done[Flip] }

func (f *faults) anyBusy() bool {
	for _, s := range f.fleet.servers {
		if s.fault != nil {
			return true
		}
	}
	return false
}

// flip flips a bit of a container's log or shard below dir, and returns the place.
func flip(dir string, rng *rand.Rand) (string, error) {
	var logs []string
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() && strings.HasSuffix(path, ".log") {
			if info, err := d.Info(); err == nil && info.Size() > 0 {
				logs = append(logs, path)
			}
		}
		return err
	})
	if err != nil || len(logs) == 0 {
		return "nothing: no container has anything yet", err
	}
	path := logs[rng.IntN(len(logs))]
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return "", err
	}
	at, bit := rng.Int64N(info.Size()), byte(1)<<rng.IntN(8)
	b := make([]byte, 1)
	if _, err := file.ReadAt(b, at); err != nil {
		return "", err
	}
	b[0] ^= bit
	_, err = file.WriteAt(b, at)
	return fmt.Sprintf("%s, byte %d of %d, bit %d", path, at, info.Size(), bit), err
}
