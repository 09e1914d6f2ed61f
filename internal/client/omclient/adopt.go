package omclient

import (
	"context"
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// AdoptDatanodes makes the running datanodes follow an om whose metadata has been recovered or restored. The om must be
// a leader; see findRecoveredLeader. With op.WithoutDatanodes, a leader that was never recovered is accepted too. The
// call takes up to 20 s.
//
// The error is NotLeader if no om leads at all, as during a start. It is InvalidRequest if no leader qualifies, or if
// the leader finds that other metadata of the cluster is still in use.
func (c *Client) AdoptDatanodes(ctx context.Context, op *ompb.AdoptDatanodes) (*ompb.Adoption, error) {
	leader, err := c.findRecoveredLeader(ctx, op.WithoutDatanodes)
	if err != nil {
		return nil, err
	}
	var resp ompb.Response
	if err := leader.Call(ctx, "om.Submit", ompb.New(op), &resp); err != nil {
		return nil, err
	}
	return resp.GetAdoption(), ozerr.FromProto(resp.Error)
}

// findRecoveredLeader returns a connection to a configured om that is a leader and has recovered or restored metadata.
// If there are several, the most recently recovered om wins. If there is none and allowUnrecovered is set, any leader
// will do.
func (c *Client) findRecoveredLeader(ctx context.Context, allowUnrecovered bool) (*rpc.Client, error) {
	answers := c.askEachForGroup(ctx)

	var best *rpc.Client
	var bestRecovery uint64 // later recoveries have higher ids; 0 means never recovered
	for _, answer := range answers {
		isLeader := answer.err == nil && answer.group.GetLeader() == answer.group.GetId()
		if !isLeader {
			continue
		}
		isFallback := allowUnrecovered && best == nil
		if answer.group.GetRecovery() > bestRecovery || isFallback {
			best = answer.om.anyClusterRPC
			bestRecovery = answer.group.Recovery
		}
	}
	if best == nil {
		return nil, noRecoveredLeaderError(answers)
	}
	return best, nil
}

// groupAnswer is what one om has said about its raft group.
type groupAnswer struct {
	om    *OM
	group *ompb.GroupInfo
	err   error
}

// askEachForGroup asks each configured om for the state of its raft group, whichever cluster the om belongs to.
func (c *Client) askEachForGroup(ctx context.Context) []groupAnswer {
	var answers []groupAnswer
	for _, om := range c.configured {
		attemptCtx, cancel := context.WithTimeout(ctx, c.opts.AttemptTimeout)
		group, err := askGroup(attemptCtx, om.anyClusterRPC.Call)
		cancel()
		answers = append(answers, groupAnswer{om: om, group: group, err: err})
	}
	return answers
}

// noRecoveredLeaderError returns the error for the case that none of the answers came from a recovered leader. If oms
// have refused the admin key, it returns the last of those refusals instead.
func noRecoveredLeaderError(answers []groupAnswer) error {
	code := ozerr.NotLeader
	for _, answer := range slices.Backward(answers) {
		if errors.Is(answer.err, ozerr.AdminKeyRefused) {
			return answer.err
		}
		if answer.group.GetLeader() != "" { // some om leads, so waiting for an election would not help
			code = ozerr.InvalidRequest
		}
	}
	return ozerr.New(code, "no metadata server with recovered or restored metadata leads: "+
		"start that metadata server first, and check that its address is configured (--om host:port names one)")
}
