package client

import (
	"context"
	"errors"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Role is one om of the cluster and its role in the raft group.
type Role struct {
	ID, Address, Role string // LEADER, FOLLOWER, LEARNER
	Clock             string // what is wrong with its clock; "": nothing
	Trouble           string // what else is wrong with it; "": nothing
}

// Roles lists the oms of the cluster.
type Roles struct {
	ClusterID string
	Roles     []Role
	// FeatureLevel is the feature level of the cluster. SupportedLevel is the highest one that
	// the om that answered supports. They differ during an upgrade, until FinalizeOMs.
	FeatureLevel, SupportedLevel uint32
	Outage                       string // why there is no leader, and what to do; "" if there is one
}

// Roles returns the oms of the cluster.
func (c *Client) Roles(ctx context.Context) (Roles, error) {
	resp, err := c.submit(ctx, ompb.New(&ompb.GetRoles{}))
	roles := resp.GetRoles()
	return Roles{
		ClusterID: roles.GetClusterId(), Outage: roles.GetOutage(),
		FeatureLevel: roles.GetFeatureLevel(), SupportedLevel: roles.GetSupportedLevel(),
		Roles: mapSlice(roles.GetRoles(), func(r *ompb.Role) Role {
			return Role{
				ID:      r.GetId(),
				Address: r.GetAddress(),
				Role:    r.GetRole(),
				Clock:   r.GetClock(),
				Trouble: r.GetTrouble(),
			}
		}),
	}, err
}

// transferAttempts is the number of requests after which TransferLeadership gives up.
const transferAttempts = 5

// TransferLeadership makes the om with the given id the leader, and returns once that om has answered as the leader. If
// id is "", the leader steps down in favour of the most up-to-date follower.
func (c *Client) TransferLeadership(ctx context.Context, id string) error {
	for range transferAttempts {
		resp, err := c.submit(ctx, ompb.New(&ompb.ChangeGroup{Action: ompb.ChangeGroup_TRANSFER, Id: id}))
		if id == "" {
			return err // never repeat this request, because the new leader would step down in turn
		}
		// Requests go to the leader, so an answer from the chosen om confirms the transfer.
		if answeredBy := resp.GetGroup().GetId(); answeredBy == id {
			return err
		}
		// An old leader with a slow disk may be replaced before it can answer. Its error then names the new leader, and
		// the next attempt shows whether that is the chosen om. Any other error is final.
		if err != nil && !namesNewLeader(err) {
			return err
		}
	}
	return ozerr.New(ozerr.Unavailable, "%s does not win the election; its log says why", id)
}

// namesNewLeader reports whether another om was elected before the slow disk of the former leader let it answer.
func namesNewLeader(err error) bool {
	e, ok := errors.AsType[*ozerr.Error](err)
	if !ok || e.Code != ozerr.Unavailable {
		return false
	}
	return e.Detail != "" && e.Detail != ozerr.Busy // any other detail is the address of the leader
}

// RemoveOM permanently removes an om from the group. It must not be the leader.
func (c *Client) RemoveOM(ctx context.Context, id string) error {
	return c.changeGroup(ctx, ompb.ChangeGroup_REMOVE, id)
}

// FinalizeOMs raises the feature level of the oms to the highest that they support. It fails
// while an om runs an older version. Afterwards, older versions refuse the metadata.
func (c *Client) FinalizeOMs(ctx context.Context) error {
	return c.changeGroup(ctx, ompb.ChangeGroup_FINALIZE, "")
}

func (c *Client) changeGroup(ctx context.Context, action ompb.ChangeGroup_Action, id string) error {
	_, err := c.submit(ctx, ompb.New(&ompb.ChangeGroup{Action: action, Id: id}))
	return err
}
