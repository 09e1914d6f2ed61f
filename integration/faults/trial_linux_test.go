package faults

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/faults/intercept"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// healedWithin is how long a store may refuse a request, or have a problem in its status. A disk that has failed is
// tried again after a minute.
const healedWithin = 150 * time.Second

// unharmed names the parts of a trial in which no fault begins.
const unharmed = "unharmed"

// trial is one run of a workload with one fault.
type trial struct {
	*testing.T
	layout   layout
	bin      string
	cluster  *harness.Store
	injector *injector
	client   *client
	adminKey []byte // nil in open mode
	changes  int    // made so far
	givenUp  bool   // damage has destroyed the only copy of something, so the store may refuse requests for good
}

// newTrial prepares the store of a trial, and removes it at the end of the test.
func newTrial(t *testing.T, l layout, f fault) *trial {
	conf := settings()
	if *brief && f != (fault{}) {
		l = l.brief(f)
		if !strings.Contains(f.file, "backup") {
			delete(conf, "mini.datanode.om.backup.interval")
		}
	}
	root, err := filepath.EvalSymlinks(testenv.FastTempDir(t))
	tr := &trial{T: t, layout: l, bin: harness.Programs(t), injector: newInjector(root, f)}
	tr.must(err)
	supervisor, err := intercept.Start(tr.injector.judge)
	tr.must(err)
	t.Cleanup(func() { tr.must(supervisor.Close()) })
	tr.cluster, err = l.cluster(harness.Options{Bin: tr.bin, Dir: t.TempDir(), Conf: conf}, root)
	tr.must(err)
	tr.cluster.OM.Wrapper = supervisor.Command(f.concerns)
	tr.client = newClient(tr.cluster.Endpoint, !l.redundant)
	t.Cleanup(func() {
		if err := tr.cluster.Close(); err != nil {
			t.Error(err)
		}
		if struck, _ := tr.injector.state(); t.Failed() {
			t.Logf("the fault struck %q; the end of the log:\n%s", struck, tr.cluster.OM.Tail(12<<10))
		}
	})
	return tr
}

func (t *trial) must(err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("step %s: %v", t.injector.step, err)
	}
}

// run carries out the workload. The store must heal by itself after the step in which a passing fault has struck. A disk
// that fails for good is repaired only at the end. run returns false at once if the fault does not strike, because
// the programs make fewer such calls this time.
func (t *trial) run() bool {
	for i, s := range t.layout.steps {
		t.injector.begin(s.name)
		s.run(t)
		t.must(t.injector.offerDamage(t.layout.victims))
		t.readAll()
		struck, broken := t.injector.state()
		if broken == "" && (i == len(t.layout.steps)-1 || (s.name == t.injector.fault.step && struck != "")) {
			t.awaitHealth()
		}
		if struck, _ = t.injector.state(); s.name == t.injector.fault.step && struck == "" {
			return false
		}
	}
	t.injector.begin(unharmed)
	if _, broken := t.injector.state(); broken != "" {
		t.whileStopped(t.injector.repair)
		t.awaitHealth()
	}
	t.checkStore()
	t.readAll()
	if t.givenUp {
		t.checkCost()
	}
	return true
}

func (t *trial) hasStruck() bool {
	struck, _ := t.injector.state()
	return struck != ""
}

func (t *trial) readAll() {
	for _, read := range t.client.reads() {
		t.insist(read)
	}
}

// insist repeats a request until it succeeds. The trial fails at a wrong answer.
func (t *trial) insist(request func() error) {
	t.Helper()
	for began, restarts := time.Now(), 0; ; pause(began) {
		err := request()
		if err == nil || (t.givenUp && errors.Is(err, errRefused)) {
			return
		} else if !errors.Is(err, errRefused) || time.Since(began) > healedWithin {
			t.must(err)
		}
		_, ended := t.cluster.OM.Ended()
		needsHelp := !t.layout.redundant || (t.injector.step == "create" && !t.layout.supervised)
		if struck, _ := t.injector.state(); struck != "" && needsHelp && (ended || !starting(err)) {
			restarts++
			t.help(restarts, err)
		} else {
			t.supervise()
		}
	}
}

func starting(err error) bool { return strings.Contains(err.Error(), "connection refused") }

// help does what the operator of a store without redundancy does after a refusal, for the n-th time: restart the store,
// then repair its disk and restart it again. Afterwards only damage is a reason to refuse a request.
func (t *trial) help(n int, refusal error) {
	for _, read := range t.client.reads() {
		if err := read(); !errors.Is(err, errRefused) {
			t.must(err)
		}
	}
	switch {
	case n == 1:
		t.whileStopped(func() {})
	case n == 2:
		t.whileStopped(t.injector.repair)
	case t.injector.fault.isDamage():
		t.givenUp = true
	default:
		t.must(fmt.Errorf("after a repair of the disk and a restart: %w", refusal))
	}
}

// supervise starts the process with the fault again if it has ended, as systemd does.
func (t *trial) supervise() {
	how, ended := t.cluster.OM.Ended()
	struck, broken := t.injector.state()
	if ended && (struck == "" || !t.layout.supervised) {
		t.must(fmt.Errorf("the server has ended: %v", how))
	}
	if ended && broken != "" && t.injector.step == "create" { // a new group needs all its oms
		t.injector.repair()
	}
	if ended {
		t.cluster.OM.Kill()
		t.must(t.cluster.OM.Start())
	}
}

// whileStopped stops the process with the fault, calls f, and starts the process again.
func (t *trial) whileStopped(f func()) {
	err := t.cluster.OM.Stop()
	_, exited := errors.AsType[*exec.ExitError](err)
	if struck, _ := t.injector.state(); struck == "" || !(exited || errors.Is(err, os.ErrProcessDone)) {
		t.must(err)
	}
	t.cluster.OM.Kill() // it has ended, but Stop may have failed before it knew
	f()
	t.start()
}

// start starts the process with the fault. Requests would not wait for an om of a group, so start does.
func (t *trial) start() {
	t.must(t.cluster.OM.Start())
	if len(t.cluster.OMs) > 1 {
		_ = t.cluster.OM.WaitReady(t.Context()) // the fault may end it; awaitHealth judges that
	}
}

// await repeats a look at the store until it returns nil.
func (t *trial) await(otherwise string, look func() error) {
	t.Helper()
	for began := time.Now(); ; pause(began) {
		t.supervise()
		err := look()
		if err == nil {
			return
		} else if time.Since(began) > healedWithin {
			t.must(fmt.Errorf("%s: %w", otherwise, err))
		}
	}
}

// awaitHealth waits until a redundant store has no problem, or a disk fails for good.
func (t *trial) awaitHealth() {
	if !t.layout.redundant {
		return
	}
	t.await("the store does not heal", func() error {
		err := t.problems()
		if _, broken := t.injector.state(); broken != "" {
			return nil
		}
		return err
	})
}

// submit sends a request to om, like `ozone admin`, which takes longer to start.
func (t *trial) submit(request *ompb.Request, within time.Duration) (*ompb.Response, error) {
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	oms, err := omclient.New(t.cluster.OMAddresses, omclient.Options{RPC: rpc.ClientOptions{Key: t.adminKey}})
	t.must(err)
	defer oms.Close()
	return oms.Submit(ctx, request)
}

// problems returns the problems that `ozone admin status` shows. An om that has replaced damaged metadata has healed,
// although the status says so until an operator deletes the old files.
func (t *trial) problems() error {
	response, err := t.submit(ompb.New(&ompb.GetStatus{}), 5*time.Second)
	for _, p := range response.GetStatus().GetProblems() {
		if p.GetTitle() == "Metadata was replaced" && t.hasStruck() {
			continue
		}
		err = errors.Join(err, fmt.Errorf("%s: %s %q", p.GetTitle(), p.GetMeaning(), p.GetItems()))
	}
	return err
}

// checkStore repeats `ozone admin check --read-data` until it passes: the check may be the first to read damage,
// which is repaired afterwards. A store on one disk has nothing from which to repair damage.
func (t *trial) checkStore() {
	if t.layout.redundant || !t.injector.fault.isDamage() {
		t.await("the check does not pass", t.findings)
	}
}

// findings runs one check. The trial fails at once if the store contradicts itself, also if the check can mend that.
func (t *trial) findings() error {
	request, report := &ompb.CheckStore{Id: rand.Text(), ReadData: true}, &ompb.CheckReport{}
	for report.GetFinishedNs() == 0 {
		response, err := t.submit(ompb.New(request), 15*time.Second)
		if err != nil {
			return err
		}
		report = response.GetCheck()
	}
	for _, f := range report.Findings {
		if f.Severity != ompb.Finding_NOTE && f.Severity != ompb.Finding_WARNING {
			t.must(fmt.Errorf("the check finds: %v", f))
		}
	}
	repairing := slices.ContainsFunc(report.Findings, func(f *ompb.Finding) bool { return f.Kind == "repairing" })
	if (!report.Passed || repairing) && t.layout.redundant { // the only copy stays suspect after a failed write
		return fmt.Errorf("%v", report.Findings)
	}
	return nil
}

// admin runs a command of `ozone admin`.
func (t *trial) admin(words ...string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), answerWithin)
	defer cancel()
	args := append([]string{"admin"}, words...)
	for _, setting := range t.cluster.Settings {
		args = append(args, "-D", setting)
	}
	out, err := exec.CommandContext(ctx, filepath.Join(t.bin, "ozone"), args...).CombinedOutput()
	return string(out), err
}

// pause waits between two looks at other processes, the longer the longer the wait has lasted.
func pause(began time.Time) { time.Sleep(20*time.Millisecond + time.Since(began)/3) }
