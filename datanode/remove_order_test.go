package datanode_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// A deposed leader's order to remove a replica arrives late. The replica has joined the replica
// set since, or is about to join it. So it is not removed.
func TestALateOrderToRemoveIsRefused(t *testing.T) {
	r := newRig(t, 2)
	want := r.fill(0, true)
	r.closeContainer(0)
	remove := func() *dnpb.Order {
		return &dnpb.Order{What: &dnpb.Order_DeleteContainer{DeleteContainer: &dnpb.DeleteContainer{Container: 1}}}
	}
	r.next = 100
	if f := r.reconcile(1, nil, 0); f != nil {
		t.Fatal(f)
	}
	r.next = 50 // an order of the previous leader
	if f := r.order(1, remove()); f.GetCode() != string(ozerr.InvalidRequest) {
		t.Fatalf("an order older than the one to make the replica: %v", f)
	}
	r.check(1, want)
	r.next = 200
	r.om.mu.Lock()
	r.om.nodes = []string{r.dn[0].ID(), r.dn[1].ID()}
	r.om.mu.Unlock()
	if f := r.order(1, remove()); f.GetCode() != string(ozerr.InvalidRequest) {
		t.Fatalf("the log says it is in the replica set: %v", f)
	}
	r.check(1, want)
	r.om.mu.Lock()
	r.om.nodes = r.om.nodes[:1]
	r.om.mu.Unlock()
	for range 2 { // repeated, as if the response had been lost
		r.do(1, remove())
	}
	r.settled(1, "the end of the replica", func(c *dnpb.ContainerReport) bool { return c == nil })
}

// A repair in place also copies blocks that om does not list yet. A writer that lost this
// replica may commit them a minute later, and om then expects them on all three replicas.
func TestReconcileInPlaceBringsWhatMayBeCommitted(t *testing.T) {
	r := newRig(t, 2)
	want := r.fill(0, true)
	for local, data := range want {
		putBig(t, r.dn[1], local, data)
	}
	want[1000] = []byte("not committed yet, and not stored on the other")
	putBig(t, r.dn[0], 1000, want[1000])
	r.closeContainer(0)
	r.closeContainer(1)
	if f := r.reconcile(1, nil, 0); f != nil {
		t.Fatal(f)
	}
	r.check(1, want)
	r.same(0, 1)
}

// An unhealthy replica without any other copy is not replaced by a log that lacks its
// unreadable blocks.
func TestReconcileKeepsTheOnlyReplica(t *testing.T) {
	testenv.Medium(t)
	r := newRig(t, 2)
	want := r.fill(0, true)
	for local, data := range want {
		putBig(t, r.dn[1], local, data)
	}
	r.closeContainer(0)
	r.closeContainer(1)
	r.stop(1)
	names := logs(r.cfg[1])
	if len(names) != 1 {
		t.Fatal(names)
	}
	whole, err := os.ReadFile(names[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(names[0], int64(len(whole)-7<<20)); err != nil {
		t.Fatal(err)
	}
	r.start(1)
	unhealthy := func(c *dnpb.ContainerReport) bool { return c.GetState() == dnpb.ContainerState_UNHEALTHY }
	r.settled(1, "an unhealthy replica", unhealthy)
	if f := r.reconcile(1, nil); f == nil {
		t.Fatal("the repair without sources has succeeded, want a failure")
	}
	r.settled(1, "the replica as it was", unhealthy)
	st, err := os.Stat(names[0])
	if err != nil {
		t.Fatalf("the old log: got error %v, want none", err)
	}
	if st.Size() != int64(len(whole)-7<<20) {
		t.Fatalf("the old log was replaced: size: got %v, want %v", st.Size(), int64(len(whole)-7<<20))
	}
	if f := r.reconcile(1, nil, 0); f != nil {
		t.Fatal(f)
	}
	r.check(1, want)
}

// logs returns the names of the container logs of a datanode.
func logs(cfg datanode.Config) (all []string) {
	for _, dir := range cfg.Dirs {
		names, _ := filepath.Glob(filepath.Join(dir, "containers", "*.log")) // fails only for a bad pattern
		all = append(all, names...)
	}
	return all
}

// An om with older metadata does not know the container either.
func TestAContainerWithoutARowIsRemovedOnlyIfItIsRetired(t *testing.T) {
	r := newRig(t, 1)
	want := r.fill(0, true)
	r.closeContainer(0)
	for _, detail := range []string{"", ozerr.Retired} {
		r.om.mu.Lock()
		r.om.refusal = &ozerr.Error{Code: ozerr.ContainerNotFound, Detail: detail}
		r.om.mu.Unlock()
		f := r.order(0, &dnpb.Order{What: &dnpb.Order_DeleteContainer{DeleteContainer: &dnpb.DeleteContainer{Container: 1}}})
		if err := r.has(0, 4, want[4]); (err == nil) != (detail == "") {
			t.Errorf("with the detail %q, the order ends with %v, and a read with %v", detail, f, err)
		}
	}
}
