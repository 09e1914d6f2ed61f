package standalone

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/machines"
)

const (
	askTimeout     = 5 * time.Second
	noticeInterval = 15 * time.Second
	// completeWait is how long a new cluster member waits for all oms and machines, if the cluster can do without some.
	completeWait = 20 * time.Second
)

// awaitCluster runs the steps of the startup that depend on the other machines, and retries each until it succeeds. It
// returns when this machine may start its gateway. The machine's om and datanodes are already running.
//
// isNew says that the machine joins the cluster for the first time. nameChecked says that other machines have already
// confirmed that they reach this one under its host name.
func (m *clusterMember) awaitCluster(ctx context.Context, isNew, nameChecked bool) error {
	if err := m.startManagingDisks(ctx, nameChecked); err != nil {
		return err
	}
	if err := m.awaitRedundancy(ctx, isNew); err != nil {
		return err
	}
	// The gateway must agree with the other machines on the root password, the master keys and HTTPS. This wait holds
	// up only the gateway: om and the datanodes go on working for the cluster.
	if err := m.retryUntilOK(ctx, m.checkMayServe); err != nil {
		return err
	}

	if m.c.Replication() == 1 { // the user wants no redundancy
		return ctx.Err()
	}
	// If the cluster has grown out of a store on one disk, the buckets of that store have a single replica. Every start
	// looks for such buckets, because the machine that created the cluster may have been killed before this step.
	return m.retryUntilOK(ctx, m.c.replicateOldBuckets)
}

// startManagingDisks takes charge of the datanodes that om lists under this machine's host name, and begins to watch
// the disks. Unless nameChecked is set, it first makes sure that no other machine has taken over that name.
func (m *clusterMember) startManagingDisks(ctx context.Context, nameChecked bool) error {
	if !nameChecked {
		if err := m.retryUntilOK(ctx, m.checkNameInCluster); err != nil {
			return err
		}
	}
	// If this machine once started without its disks mounted, it created new datanodes and decommissioned the real ones
	// as dead. Put those back into service.
	if err := m.retryUntilOK(ctx, m.reclaimDatanodes); err != nil {
		return err
	}

	// In each round of the watch, every machine lists all datanodes of the cluster. So larger clusters look less often.
	const machinesPerExtraInterval = 5
	interval := watchInterval * time.Duration(1+len(m.Topology)/machinesPerExtraInterval)
	m.diskStore.watchDisks(m, interval) // m supplies the callbacks that are specific to a cluster
	m.started.Store(true)               // "ozone admin disk" is answered from now on
	return nil
}

// awaitRedundancy waits until a second om has the metadata. A machine that is new to the cluster then gives the
// remaining oms and machines a limited time to come up.
func (m *clusterMember) awaitRedundancy(ctx context.Context, isNew bool) error {
	if err := m.retryUntilOK(ctx, m.checkMetadataCopied); err != nil {
		return err
	}
	if isNew {
		limited, cancel := context.WithTimeout(ctx, completeWait)
		defer cancel()
		// A timeout is no error: the cluster can work without some machines, and its status names them.
		_ = m.retryUntilOK(limited, m.checkAllMachinesUp)
	}
	return nil
}

// checkMayServe returns an error while this machine must not serve S3, because it disagrees with the other machines
// about the root password, the master keys or HTTPS. It records the result for "ozone admin status".
func (m *clusterMember) checkMayServe(ctx context.Context) error {
	passwordErr := m.checkPasswordNotReplaced(ctx)
	if errors.Is(passwordErr, ozerr.InvalidRequest) { // the password is outdated
		m.whyNotServing.Store(&passwordErr)
		return passwordErr
	}
	if passwordErr != nil {
		return passwordErr // om has not answered, so there is no result to record
	}

	// Ask the other machines for their master keys and their use of HTTPS. A nil result clears the recorded error.
	mismatch := m.greeter.CheckMayServe(ctx)
	m.whyNotServing.Store(&mismatch)
	return mismatch
}

// servingProblems returns a problem while the settings of this machine keep its gateway from starting.
func (m *clusterMember) servingProblems() []*ompb.Problem {
	why := m.whyNotServing.Load()
	if why == nil || *why == nil {
		return nil
	}
	return []*ompb.Problem{problems.MachineNotServing.Of((*why).Error())}
}

// checkNameInCluster checks the name of a machine that has started before the others, as soon as those have a leader.
func (m *clusterMember) checkNameInCluster(ctx context.Context) error {
	if _, err := m.c.client.ListNodes(ctx); err != nil {
		return err
	}
	return m.greeter.CheckName(ctx)
}

// retryUntilOK repeats a step until it succeeds, and logs its error from time to time. It gives up only if ctx ends, or
// if another machine has taken over this machine's host name.
func (m *clusterMember) retryUntilOK(ctx context.Context, step func(context.Context) error) error {
	began := time.Now()
	nextNotice := began.Add(askTimeout)
	for {
		err := step(ctx)
		if err == nil || errors.Is(err, machines.ErrNameTaken) {
			return err
		}
		// The pause grows with the wait, so that a normal start is quick, and a long outage causes few requests.
		pause := min(200*time.Millisecond+time.Since(began)/20, watchInterval)
		if !ticks.Sleep(ctx, pause) {
			return ctx.Err()
		}
		if time.Now().After(nextNotice) {
			m.logWaiting(err.Error())
			nextNotice = time.Now().Add(noticeInterval)
		}
	}
}

// checkMetadataCopied returns an error until the raft leader confirms that a second om has the metadata.
//
// A new cluster begins with a single om, and the other two become raft voters only when they have caught up. Until
// then, an acknowledged write would be on just one disk.
func (m *clusterMember) checkMetadataCopied(ctx context.Context) error {
	for _, om := range m.askOMs(ctx) {
		if isLeader := om.Leader == om.Id; !isLeader {
			continue
		}
		if voters(om) > 1 {
			return nil
		}
		// As an exception, one om is enough after a disaster recovery: the operator has chosen to go on with it.
		if wasRecovered := om.Recovery != 0; wasRecovered {
			return nil
		}
	}

	laterOMs := m.role.OMs[1:] // the first om is the one with which the cluster began
	return fmt.Errorf("the metadata is not yet copied to %s or %s", laterOMs[0].Host, laterOMs[1].Host)
}

// checkAllMachinesUp returns an error unless all oms have caught up, and every machine has at least one healthy disk.
// Each disk is served by its own datanode.
func (m *clusterMember) checkAllMachinesUp(ctx context.Context) error {
	if !m.allOMsKeepUp(ctx) {
		return errors.New("a metadata server has not caught up")
	}
	nodes, err := m.c.client.ListNodes(ctx)
	if err != nil {
		return err
	}
	for _, machine := range m.Topology {
		works := func(n client.NodeInfo) bool { return n.Host == machine.Host && n.Health == "HEALTHY" }
		if !slices.ContainsFunc(nodes, works) {
			return fmt.Errorf("no disk of %s has reported", machine.Host)
		}
	}
	return nil
}

// askOMs returns what the oms of this cluster say about their group, as far as they answer.
func (m *clusterMember) askOMs(ctx context.Context) []*ompb.GroupInfo {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers := make([]*ompb.GroupInfo, machines.OMs)
	var asking sync.WaitGroup
	for i, om := range m.leader.OMs() {
		asking.Go(func() {
			resp, _ := om.Submit(ctx, ompb.New(&ompb.GetGroup{}))
			answers[i] = resp.GetGroup()
		})
	}
	asking.Wait()
	return slices.DeleteFunc(answers, func(info *ompb.GroupInfo) bool { return info == nil })
}

// allOMsKeepUp reports whether each of the three oms has the metadata and a vote, so that any one can be spared.
func (m *clusterMember) allOMsKeepUp(ctx context.Context) bool {
	oms := m.askOMs(ctx)
	lags := func(om *ompb.GroupInfo) bool {
		isUpToDate := om.CaughtUp || om.Leader == om.Id
		// All answers must be from the same raft term. An om that has missed an election has an outdated view of the
		// group.
		seesWholeGroup := voters(om) >= machines.OMs && om.Term == oms[0].Term
		return !isUpToDate || !seesWholeGroup
	}
	return len(oms) == machines.OMs && !slices.ContainsFunc(oms, lags)
}

func voters(group *ompb.GroupInfo) (count int) {
	for _, om := range group.Members {
		if om.Role != "LEARNER" {
			count++
		}
	}
	return count
}
