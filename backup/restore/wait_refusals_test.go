package restore

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// restoredOM is the om of a restored store. With the zero value, the store does not need its backup any more.
type restoredOM struct {
	neverRestored bool
	isTrial       bool   // the copying has not begun
	trouble       string // why the copying does not end
	lostObject    bool
	lostVersion   bool // in the history
	electionComes bool // during the first question about lost objects; the new leader then finds one
	deadDisk      bool // which only a test of the disks reveals
	keyTrial      *ompb.KeyTrialResult

	checkingPolls int // for how many more polls om does not know its lost objects
	disksTested   bool
}

func (om *restoredOM) Submit(_ context.Context, req *ompb.Request) (*ompb.Response, error) {
	switch {
	case req.GetSetNodeState() != nil:
		om.isTrial = false
	case req.GetGetStatus() != nil:
		om.disksTested = om.disksTested || req.GetGetStatus().TestDisks
		status := &ompb.ClusterStatus{Safety: &ompb.Safety{}}
		if om.deadDisk && om.disksTested {
			status.Safety.ShortContainers = 1
		}
		return &ompb.Response{Result: &ompb.Response_Status{Status: status}}, nil
	case req.GetListMissingObjects() != nil:
		return om.listLost(req.GetListMissingObjects().Past), nil
	case req.GetGetBackupState() != nil:
		return &ompb.Response{Result: &ompb.Response_BackupState{BackupState: om.state()}}, nil
	}
	return &ompb.Response{}, nil
}

func (om *restoredOM) state() *ompb.BackupState {
	om.checkingPolls--
	state := &ompb.BackupState{Trial: om.isTrial, Trouble: om.trouble, Checking: om.checkingPolls > 0}
	state.Restoring = om.isTrial || om.trouble != ""
	if om.isTrial {
		state.Trouble = "nobody has asked to fill the disks"
	}
	if !om.neverRestored {
		state.Restore = &ompb.RestoreInfo{}
	}
	if om.keyTrial != nil {
		state.DataKeys = &ompb.DataKeyPage{Keys: []*ompb.DataKey{{KeyId: "k"}}}
		state.KeyTrial = om.keyTrial
	}
	return state
}

func (om *restoredOM) listLost(past bool) *ompb.Response {
	if om.electionComes {
		om.electionComes = false
		om.lostObject = true
		om.checkingPolls = 5
	}
	hasLost := om.lostObject
	if past {
		hasLost = om.lostVersion
	}
	page := &ompb.MissingObjects{}
	if hasLost && om.checkingPolls <= 0 {
		page.Objects = []*ompb.MissingObject{{Key: "lost"}}
	}
	return &ompb.Response{Result: &ompb.Response_MissingObjects{MissingObjects: page}}
}

// Users remove the backup's disk after "ozone backup wait" has succeeded.
func TestWaitSucceedsOnlyIfTheBackupIsNoLongerNeeded(t *testing.T) {
	failureOf := func(wrapped string) *ompb.KeyTrialResult {
		return &ompb.KeyTrialResult{Failures: []*ompb.KeyFailure{{Key: &ompb.DataKey{Wrapped: []byte(wrapped)}}}}
	}
	for name, c := range map[string]struct {
		om      restoredOM
		refusal string
	}{
		"all is well":               {restoredOM{}, ""},
		"a trial":                   {restoredOM{isTrial: true}, ""},
		"all keys work":             {restoredOM{keyTrial: &ompb.KeyTrialResult{}}, ""},
		"no restored store":         {restoredOM{neverRestored: true}, "was not restored"},
		"an unreadable backup":      {restoredOM{trouble: "not mounted"}, "not mounted"},
		"a lost object":             {restoredOM{lostObject: true}, "cannot be read"},
		"a lost past version":       {restoredOM{lostVersion: true}, "cannot be read"},
		"om has yet to find a loss": {restoredOM{lostObject: true, checkingPolls: 9}, "cannot be read"},
		"an election hides a loss":  {restoredOM{electionComes: true}, "cannot be read"},
		"a disk has died unnoticed": {restoredOM{deadDisk: true}, "keep the backup"},
		"no gateway tries the keys": {restoredOM{keyTrial: &ompb.KeyTrialResult{NoGateway: true}}, "start a gateway"},
		"a missing key":             {restoredOM{keyTrial: failureOf("local")}, "OZONE_SSE_KEYS"},
		"no access to Vault":        {restoredOM{keyTrial: failureOf("vault:v1:")}, "Vault works"},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := client.New(&c.om, nil, client.DefaultConfig())
			defer func() { must(t, store.Close()) }()
			err := Wait(t.Context(), store, io.Discard)
			if c.refusal == "" && err != nil {
				t.Errorf("%s: got error %v, want none", name, err)
			} else if c.refusal != "" && (err == nil || !strings.Contains(err.Error(), c.refusal)) {
				t.Errorf("%s: got error %v, want one with %q", name, err, c.refusal)
			}
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
