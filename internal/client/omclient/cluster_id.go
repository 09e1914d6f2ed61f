package omclient

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A client uses only the oms of one cluster. An om of another cluster may answer at a configured address,
// for example because its machine was installed again, and would say that no object exists.
//
// The client belongs to the cluster of most configured oms that answer. Servers wait until that is more than half
// of all configured ones (Options.Majority), commands do not. No om is used while two clusters have equally many.
// The choice is final when more than half of the configured oms belong to the cluster, and it has answered requests
// for a minute. Until then, the client asks again from time to time: the others may have been down, or all oms may
// have lost their metadata and wait to be restored.

// choice is the cluster that a client belongs to.
type choice struct {
	cluster     string
	hasMajority bool // more than half of the configured oms belong to it
	final       bool
	chosenAt    time.Time // when the client chose the cluster
	askedAt     time.Time // when the oms were asked last
}

const (
	askAgain        = 5 * time.Second // the time between two questions while the choice is not final
	probationPeriod = time.Minute     // the time after which it can become final
)

// Join makes the client use only oms of this cluster.
func (c *Client) Join(cluster string) { c.choose(&choice{cluster: cluster, final: true}) }

// Cluster returns the id of the cluster whose oms the client uses.
func (c *Client) Cluster(ctx context.Context) (string, error) {
	current := c.choice.Load()
	if current == nil {
		return c.findCluster(ctx)
	}
	// An early choice may be wrong, because some oms may have been down. It is used while they are asked again.
	if !current.final && time.Since(current.askedAt) > askAgain {
		c.recheckCluster(current)
	}
	return current.cluster, nil
}

// findCluster asks the oms for the id of their cluster, and remembers it. Only one caller asks at a time; those that
// have waited for it reuse its answer.
func (c *Client) findCluster(ctx context.Context) (string, error) {
	if c.choosing.LockContext(ctx) != nil {
		return "", ozerr.Ended(ctx, "finding the cluster of the metadata servers")
	}
	defer c.choosing.Unlock()
	if current := c.choice.Load(); current != nil {
		return current.cluster, nil
	}
	next, err := c.askCluster(ctx)
	if err != nil {
		return "", err
	}
	c.choose(next)
	return next.cluster, nil
}

// recheckCluster asks the oms once more which cluster they belong to, in the background. current is the cluster that
// the client has provisionally chosen from their earlier answers. It stays in use unless the new answers overrule it.
func (c *Client) recheckCluster(current *choice) {
	// Many requests may get here at once. Only the request that manages to update askedAt goes on to ask.
	updated := *current
	updated.askedAt = time.Now()
	if !c.choice.CompareAndSwap(current, &updated) {
		return
	}

	if !c.addWorkUnlessClosed() {
		return
	}
	go func() {
		defer c.wg.Done()
		if next, err := c.askCluster(c.ctx); err == nil { // after an error, a later request checks again
			c.choose(next)
		}
	}()
}

// finalizeClusterIfProven binds the client to its current cluster for good, if a majority of the configured oms belong
// to that cluster and the client has used it for probationPeriod. Until then the client may still switch, because the
// first oms to answer may have been of the wrong cluster. It is called after each successful request.
func (c *Client) finalizeClusterIfProven() {
	current := c.choice.Load()
	if current.final {
		return
	}
	if !current.hasMajority || time.Since(current.chosenAt) < probationPeriod {
		return
	}
	finalized := *current
	finalized.final = true
	c.choice.CompareAndSwap(current, &finalized) // if this loses a race, the next request tries again
}

// outranks reports whether ch is better founded than next.
func (ch *choice) outranks(next *choice) bool {
	if ch.final {
		return true
	}
	nextIsWeak := !next.hasMajority && !next.final
	return ch.hasMajority && nextIsWeak
}

// choose makes next the cluster that the client belongs to, unless the present choice is better founded: it is final,
// or a majority of the oms backs it but not next. If the cluster changes, choose replaces all connections, because each
// has been checked against the old cluster.
func (c *Client) choose(next *choice) {
	var old *choice
	for {
		old = c.choice.Load()
		if old != nil && old.outranks(next) {
			return
		}
		if old != nil && old.cluster == next.cluster {
			// A choice becomes final once it has stood for long enough. Confirming it must not restart that clock.
			next.chosenAt = old.chosenAt
		}
		if c.choice.CompareAndSwap(old, next) {
			break
		}
	}
	if old == nil || old.cluster == next.cluster {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, o := range c.all {
		if !c.closed { // a closed client must not open new connections
			fresh := o.connect()
			stale := o.rpc.Swap(fresh)
			_ = stale.Close() // always nil
		}
	}
}

// connect returns a new rpc client of this om.
func (o *OM) connect() *rpc.Client {
	opts := o.client.opts.RPC
	opts.Greet = o.greet
	return rpc.NewClient(o.addr, opts)
}

// greet refuses a connection to an om that does not belong to the client's cluster. The refusal has the code NotLeader,
// so that the client retries the request instead of failing it.
func (o *OM) greet(ctx context.Context, call rpc.Call) error {
	own, err := o.client.Cluster(ctx)
	if err != nil {
		return err
	}
	info, err := askGroup(ctx, call)
	if err != nil {
		return err
	}
	switch theirs := info.GetClusterId(); theirs {
	case own:
		return nil
	case "":
		return ozerr.New(ozerr.NotLeader, "the metadata server at %s has no cluster yet: %s", o.addr,
			cmp.Or(info.GetWaitsFor(), "it is starting"))
	default:
		o.client.opts.Log.Error().Str("om", o.addr).Str("its_cluster", theirs).Str("cluster", own).
			Msg("ignoring a metadata server of another cluster: stop it, or correct its address; " +
				"if its cluster is the right one, restart this program")
		return ozerr.New(ozerr.NotLeader,
			"the metadata server at %s belongs to cluster %s, not to %s", o.addr, theirs, own)
	}
}

func askGroup(ctx context.Context, call rpc.Call) (*ompb.GroupInfo, error) {
	var resp ompb.Response
	err := call(ctx, "om.Submit", ompb.New(&ompb.GetGroup{}), &resp)
	return resp.GetGroup(), err
}

// askCluster asks all configured oms which cluster they belong to, and chooses the one that a majority names. After the
// first response, it waits for a majority no longer than Options.SuspectAfter, and then goes by the answers so far.
func (c *Client) askCluster(ctx context.Context) (*choice, error) {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithTimeout(ctx, c.opts.AttemptTimeout)
	defer cancel()
	type response struct {
		info *ompb.GroupInfo
		err  error
	}
	responses := make(chan response, len(c.configured))
	for _, o := range c.configured {
		asking.Go(func() {
			// This question is rare, so its connection is not kept.
			om := rpc.NewClient(o.addr, c.opts.RPC)
			info, err := askGroup(ctx, om.Call)
			responses <- response{info, err}
			_ = om.Close() // always nil
		})
	}
	var all []*ompb.GroupInfo
	var failed []error
	for range c.configured {
		answer := <-responses
		if answer.err != nil {
			failed = append(failed, answer.err)
			continue
		}
		if len(all) == 0 { // the first response starts the time limit for the others
			timer := time.AfterFunc(c.opts.SuspectAfter, cancel)
			defer timer.Stop() // reached at most once; the timer must run until the function returns
		}
		all = append(all, answer.info)
		if id, oms := ompb.MainCluster(all); id != "" && oms > len(c.configured)/2 {
			return &choice{cluster: id, hasMajority: true, chosenAt: time.Now(), askedAt: time.Now()}, nil
		}
	}
	return c.chooseWithoutMajority(all, failed)
}

// chooseWithoutMajority chooses the cluster that the client will use, when no cluster has more than half of the
// configured oms. It settles for the cluster with the most oms, if the client's options allow that. failures has the
// errors of the oms that have not answered.
func (c *Client) chooseWithoutMajority(answers []*ompb.GroupInfo, failures []error) (*choice, error) {
	if len(answers) == 0 {
		return nil, preferPermanentError(failures)
	}

	largestCluster, omCount := ompb.MainCluster(answers)
	if omCount == 0 {
		return nil, ozerr.New(ozerr.NotLeader,
			"the metadata servers have not started a cluster yet; if that lasts, "+
				"their logs and /readyz say what they wait for")
	}
	if isTie := largestCluster == ""; isTie {
		return nil, ozerr.New(ozerr.NotLeader,
			"the configured metadata servers belong to different clusters: %s", describe(answers))
	}

	// After a recovery, no majority is required: the operator has decided that an om continues without the others.
	needsMajority := c.opts.Majority && !recovered(answers, largestCluster)
	if needsMajority {
		return nil, ozerr.New(ozerr.NotLeader,
			"%d of the %d configured metadata servers must belong to the same cluster, and %d of them do: %s",
			len(c.configured)/2+1, len(c.configured), omCount, "start the others, or correct their addresses")
	}
	return &choice{cluster: largestCluster, chosenAt: time.Now(), askedAt: time.Now()}, nil
}

// recovered reports whether an operator has decided that an om of this cluster continues without the others.
func recovered(oms []*ompb.GroupInfo, cluster string) bool {
	return slices.ContainsFunc(oms, func(o *ompb.GroupInfo) bool {
		return o.GetClusterId() == cluster && o.Recovery != 0
	})
}

func describe(oms []*ompb.GroupInfo) (text string) {
	for _, o := range oms {
		text += fmt.Sprintf("%s to %s; ", o.Id, o.ClusterId)
	}
	return text + "stop those that do not belong to this store"
}

// preferPermanentError chooses which error to report when no om has told its cluster. That is the first error that a
// retry would not cure, or else simply the first error. errs must not be empty.
func preferPermanentError(errs []error) error {
	const isRepeatable = true // asking an om for its cluster changes nothing
	for _, err := range errs {
		if !wantsRetry(err, isRepeatable) {
			return err
		}
	}
	return errs[0]
}
