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
	IsSilent          bool   // it does not answer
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
				ID:       r.GetId(),
				Address:  r.GetAddress(),
				Role:     r.GetRole(),
				Clock:    r.GetClock(),
				Trouble:  r.GetTrouble(),
				IsSilent: r.GetTrouble() != "" && !r.GetAnswers(),
			}
		}),
	}, err
}

// transferAttempts is the number of requests after which TransferLeadership gives up.
const transferAttempts = 5

// TransferLeadership makes the om with the given id the leader, and returns once that om has answered as the leader. If
// id is "", the leader steps down in favour of the most up-to-date follower.
func (c *Client) TransferLeadership(ctx context.Context, id string) error {
	if id == "" {
		// Ask only once, because a second request would make the new leader step down in turn.
		return c.changeGroup(ctx, ompb.ChangeGroup_TRANSFER, "")
	}

	// Requests always go to the current leader. So we repeat the request until the chosen om is the one that answers.
	for range transferAttempts {
		resp, err := c.submit(ctx, ompb.New(&ompb.ChangeGroup{Action: ompb.ChangeGroup_TRANSFER, Id: id}))
		answeredBy := resp.GetGroup().GetId()
		switch {
		case answeredBy == id:
			return err
		case err == nil:
			continue // the old leader has agreed, but we do not know yet who has won the election
		case namesNewLeader(err):
			continue // the old leader was replaced before it could answer, perhaps by the chosen om
		default:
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
