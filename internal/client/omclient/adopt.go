package omclient

import (
	"context"
	"errors"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// AdoptDatanodes makes the running datanodes follow the configured om that leads with the latest recovery. It takes up
// to 20 s. With op.WithoutDatanodes, it also accepts a leader that was never recovered.
//
// The error is NotLeader if no om leads at all, as during a start. It is InvalidRequest if no leader qualifies, or if
// other metadata of the cluster is still in use.
func (c *Client) AdoptDatanodes(ctx context.Context, op *ompb.AdoptDatanodes) (*ompb.Adoption, error) {
	var leader *rpc.Client
	var refusal error
	latest := uint64(0) // the id of the chosen leader's recovery; an om that was never recovered has 0
	code := ozerr.NotLeader
	for _, o := range c.configured {
		asking, cancel := context.WithTimeout(ctx, c.opts.AttemptTimeout)
		info, err := askGroup(asking, o.anyClusterRPC.Call)
		cancel()
		if errors.Is(err, ozerr.AdminKeyRefused) {
			refusal = err
		}
		if info.GetLeader() != "" { // some om leads, so waiting for an election would not help
			code = ozerr.InvalidRequest
		}
		leads := err == nil && info.GetLeader() == info.GetId()
		anyLeaderWillDo := op.WithoutDatanodes && leader == nil
		isCandidate := info.GetRecovery() > latest || anyLeaderWillDo
		if leads && isCandidate {
			leader = o.anyClusterRPC
			latest = info.Recovery
		}
	}
	if leader == nil {
		if refusal != nil {
			return nil, refusal
		}
		return nil, ozerr.New(code, "no metadata server with recovered or restored metadata leads: "+
			"start that metadata server first, and check that its address is configured (--om host:port names one)")
	}
	var resp ompb.Response
	if err := leader.Call(ctx, "om.Submit", ompb.New(op), &resp); err != nil {
		return nil, err
	}
	return resp.GetAdoption(), ozerr.FromProto(resp.Error)
}
