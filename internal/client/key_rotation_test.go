package client

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// An operator deletes an encryption key after these answers, so a wrong "no" destroys objects.
func TestEncryptionKeyIsNeededWhereverItIsUsed(t *testing.T) {
	wanted := &ompb.DataKey{KeyId: "a", KeyChecksum: "1"}
	sameID := &ompb.DataKey{KeyId: "a", KeyChecksum: "2"}
	sameChecksum := &ompb.DataKey{KeyId: "b", KeyChecksum: "1"}
	for name, c := range map[string]struct {
		keys   []*ompb.DataKey
		needed bool
	}{
		"on the first page": {[]*ompb.DataKey{wanted, sameID}, true},
		"on the last page":  {[]*ompb.DataKey{sameID, sameChecksum, wanted}, true},
		"only similar keys": {[]*ompb.DataKey{sameID, sameChecksum}, false},
	} {
		store := clientOf(t, func(req *ompb.Request) (*ompb.Response, error) {
			page := pageOfOneKey(c.keys, req.GetGetBackupState().DataKeysFrom)
			return backupStateResponse(&ompb.BackupState{DataKeys: page})
		})
		needed, err := store.NeedsEncryptionKey(t.Context(), DataKey{KeyID: "a", KeyChecksum: "1"})
		expect(t, name+": error", err, nil)
		expect(t, name+": needed", needed, c.needed)

		resumeAt, err := store.EachDataKey(t.Context(), 0, func(*ompb.DataKey) error { return nil })
		expect(t, name+": error", err, nil)
		expect(t, name+": the next scan resumes where this one began", resumeAt, 100)
	}
}

func TestRewrapSucceedsOnlyIfNoOldKeyIsNeeded(t *testing.T) {
	use := func(id string, kinds ...string) *ompb.KeyUse {
		objects := map[string]uint64{}
		for _, kind := range kinds {
			objects[kind] = 1
		}
		return &ompb.KeyUse{KeyId: id, Objects: objects}
	}
	old := use("old", "SSE-S3")
	newest := use("new", "SSE-S3")
	for name, c := range map[string]struct {
		after           []*ompb.KeyUse
		skipped, failed string // what the gateway reports in its first step
		refusal         string
		steps           int
	}{
		"all have moved":               {after: []*ompb.KeyUse{use("old"), newest}, steps: 2},
		"an old key comes first":       {after: []*ompb.KeyUse{old, newest}, refusal: "keep moving", steps: 20},
		"an old key comes last":        {after: []*ompb.KeyUse{newest, old}, refusal: "keep moving", steps: 20},
		"newest only for another kind": {after: []*ompb.KeyUse{use("new", "SSE-S3", "SSE-KMS")}, refusal: "old key", steps: 20},
		"the gateway lacks a key":      {after: []*ompb.KeyUse{old}, skipped: "no such key", refusal: "no such key", steps: 2},
		"the gateway fails":            {after: []*ompb.KeyUse{newest}, failed: "no Vault", refusal: "no Vault", steps: 1},
	} {
		steps := 0
		store := clientOf(t, func(req *ompb.Request) (*ompb.Response, error) {
			if req.GetCountKeyUses() != nil {
				return &ompb.Response{Result: &ompb.Response_KeyUses{KeyUses: &ompb.KeyUses{Keys: c.after}}}, nil
			}
			steps++
			step := &ompb.RewrapProgress{Rewrapped: 1}
			if isFirst := req.GetGetBackupState().KeyTrial.RewrapFrom.Table == 0; isFirst {
				step.Next = &ompb.DataKeyPosition{Table: 1}
				step.Current = map[string]bool{ompb.KindAndKey("SSE-S3", newest.Fingerprint()): true}
				step.Skipped = c.skipped
				step.Error = c.failed
			}
			return backupStateResponse(&ompb.BackupState{KeyTrial: &ompb.KeyTrialResult{Rewrap: step}})
		})
		rewrapped, _, err := store.Rewrap(t.Context(), &ompb.KeyUses{Keys: []*ompb.KeyUse{old}}, func(uint64) {})
		expect(t, name+": fails", err != nil, c.refusal != "")
		if err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%s: got error %q, want one with %q", name, err, c.refusal)
		}
		expect(t, name+": steps", steps, c.steps)
		expect(t, name+": rewrapped", rewrapped, uint64(c.steps))
	}
}

func TestRewrapStepReplacesOnlyWhatItHasRewrapped(t *testing.T) {
	rewrap := func(_ context.Context, key DataKey) (DataKey, error) {
		switch string(key.Wrapped) {
		case "lost":
			return DataKey{}, ErrUnusableKey
		case "outage":
			return DataKey{}, errors.New("Vault is down")
		}
		return DataKey{Kind: "SSE-S3", KeyID: "id", KeyChecksum: "sum", Wrapped: []byte("new")}, nil
	}
	for name, c := range map[string]struct {
		stored, replaced string
		omFails          bool
		skipped, failed  bool
	}{
		"old keys":            {stored: "old1 new old2", replaced: "old1 old2"},
		"an unusable key":     {stored: "lost old", replaced: "old", skipped: true},
		"an outage of Vault":  {stored: "old outage later", replaced: "old", failed: true},
		"om refuses a change": {stored: "new old", omFails: true, failed: true},
	} {
		var keys []*ompb.DataKey
		for wrapped := range strings.FieldsSeq(c.stored) {
			keys = append(keys, &ompb.DataKey{Wrapped: []byte(wrapped)})
		}
		var replaced []string
		store := clientOf(t, func(req *ompb.Request) (*ompb.Response, error) {
			if op := req.GetGetBackupState(); op != nil {
				expect(t, name+": asks for positions", op.DataKeysFrom.WantPositions, true)
				return backupStateResponse(&ompb.BackupState{DataKeys: pageOfOneKey(keys, op.DataKeysFrom)})
			}
			if c.omFails {
				return nil, ozerr.New(ozerr.Unavailable, "no leader")
			}
			for _, r := range req.GetReplaceDataKeys().Replacements {
				expect(t, name+": replacement", r.KeyId+" "+r.KeyChecksum+" "+string(r.Wrapped), "id sum new")
				replaced = append(replaced, string(r.OldWrapped))
			}
			return &ompb.Response{}, nil
		})
		progress := store.RewrapStep(t.Context(), &ompb.DataKeyPosition{}, rewrap)
		expect(t, name+": replaced", strings.Join(replaced, " "), c.replaced)
		expect(t, name+": rewrapped", int(progress.Rewrapped), len(replaced))
		expect(t, name+": skipped", progress.Skipped != "", c.skipped)
		expect(t, name+": failed", progress.Error != "", c.failed)
		expect(t, name+": finished", progress.Next == nil, !c.failed)
		expect(t, name+": names the newest key", progress.Current[ompb.KindAndKey("SSE-S3", "id:sum")], true)
	}
}

func TestLastGatewayWithAKeyMayNotStop(t *testing.T) {
	for name, c := range map[string]struct {
		failing        string // the gateways that cannot use the key; "b" is to stop
		wrapped        string
		remainingLater string
		refusedLater   bool
		ok             bool
	}{
		"all have the key":               {remainingLater: "a c", ok: true},
		"the first that remains has it":  {failing: "c", remainingLater: "a c", ok: true},
		"the last that remains has it":   {failing: "a", remainingLater: "a c", ok: true},
		"only the stopping one has it":   {failing: "a c", remainingLater: "a c"},
		"nobody has it":                  {failing: "a b c", remainingLater: "a c", ok: true},
		"nobody reaches Vault":           {failing: "a b c", wrapped: "vault:v1:", remainingLater: "a c"},
		"a gateway has gone meanwhile":   {remainingLater: "a"},
		"om changes its answer meantime": {remainingLater: "a c", refusedLater: true},
	} {
		key := &ompb.DataKey{KeyId: "k", Wrapped: []byte(c.wrapped)}
		answer := &ompb.StopAnswer{Ok: true, StoppingGateways: []string{"b"}, RemainingGateways: []string{"a", "c"}}
		store := clientOf(t, func(req *ompb.Request) (*ompb.Response, error) {
			if req.GetCheckStop() != nil {
				response := &ompb.Response{Result: &ompb.Response_StopAnswer{StopAnswer: answer}}
				answer = &ompb.StopAnswer{Ok: !c.refusedLater, StoppingGateways: []string{"b"},
					RemainingGateways: strings.Fields(c.remainingLater)}
				return response, nil
			}
			trial := &ompb.KeyTrialResult{}
			if c.failing != "" {
				trial.Failures = []*ompb.KeyFailure{{Key: key, Gateways: strings.Fields(c.failing)}}
			}
			page := &ompb.DataKeyPage{Keys: []*ompb.DataKey{key}}
			return backupStateResponse(&ompb.BackupState{DataKeys: page, KeyTrial: trial})
		})
		got, err := store.OKToStop(t.Context(), "b")
		expect(t, name+": error", err, nil)
		expect(t, name+": may stop", got.OK, c.ok)
	}
}
