package client

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Safety says what may fail without the loss of anything that the store has acknowledged.
type Safety struct {
	Summary  string     `json:"summary"` // such as "Survives the loss of any 2 disks."
	Unknown  bool       `json:"unknown"` // only confirmed copies were counted, and the true numbers may be higher
	Store    Tolerance  `json:"store"`   // the lower of the next two
	Data     *Tolerance `json:"data"`    // nil while there are no data
	Metadata Tolerance  `json:"metadata"`
	// IncompleteContainers is the number of containers with fewer confirmed copies or shards than they should have.
	IncompleteContainers uint64 `json:"incompleteContainers,omitempty"`
}

// Tolerance is how many arbitrary disks, machines or racks may fail.
type Tolerance struct {
	Disks    int `json:"disks"`
	Machines int `json:"machines"`
	Racks    int `json:"racks"`
}

func safetyFrom(s *ompb.Safety) Safety {
	out := Safety{Summary: s.GetSummary(), Unknown: s == nil || s.Unknown, Store: toleranceFrom(s.GetStore()),
		Metadata: toleranceFrom(s.GetMetadata())}
	out.IncompleteContainers = s.GetUnreadableContainers() + s.GetShortContainers() + s.GetUnconfirmedContainers()
	if s.GetData() != nil {
		out.Data = new(toleranceFrom(s.Data))
	}
	return out
}

func toleranceFrom(t *ompb.Tolerance) Tolerance {
	return Tolerance{int(t.GetDisks()), int(t.GetMachines()), int(t.GetRacks())}
}

// StopAnswer is the result of OKToStop.
type StopAnswer struct {
	OK         bool     `json:"ok"`
	Servers    []string `json:"servers,omitempty"`    // what the names stand for
	Neighbours []string `json:"neighbours,omitempty"` // other servers on the same machines, which must go on running
	Reasons    []string `json:"reasons,omitempty"`    // why not, in sentences
	// UsableBytes is the size of the large objects that can be uploaded meanwhile; nil if no datanode stops.
	UsableBytes *uint64 `json:"usableBytes,omitempty"`
}

// OKToStop asks whether the store would keep all data and go on working without the named servers, disks and machines.
// It reserves nothing. A name that om does not know is an InvalidArgument.
func (c *Client) OKToStop(ctx context.Context, names ...string) (StopAnswer, error) {
	a, err := c.checkStop(ctx, names)
	// The gateways that would stop may be the only ones with some encryption key.
	if a.GetOk() && len(a.StoppingGateways) > 0 {
		a, err = c.checkStopWithKeys(ctx, names, a)
	}
	if err != nil {
		return StopAnswer{}, err
	}
	return StopAnswer{a.Ok, a.Servers, a.Neighbours, a.Reasons, a.UsableBytes}, nil
}

func (c *Client) checkStop(ctx context.Context, names []string) (*ompb.StopAnswer, error) {
	resp, err := c.submit(ctx, ompb.New(&ompb.CheckStop{Names: names}))
	return resp.GetStopAnswer(), err
}

// checkStopWithKeys checks that all encrypted objects stay readable if the named servers stop. It adds a reason against
// the stop for each needed key that no remaining gateway can use. before is om's earlier answer about the stop. Trying
// the keys takes long in a large store, so om is asked again afterwards.
func (c *Client) checkStopWithKeys(ctx context.Context, names []string,
	before *ompb.StopAnswer) (*ompb.StopAnswer, error) {
	failures, err := c.UnusableKeys(ctx)
	if err != nil {
		return nil, err
	}
	a, err := c.checkStop(ctx, names)
	if err != nil {
		return nil, err
	}
	if !a.GetOk() || len(a.StoppingGateways) == 0 {
		return a, nil
	}
	if !slices.Equal(a.RemainingGateways, before.RemainingGateways) {
		a.Reasons = append(a.Reasons, "A gateway has started or stopped while the encryption keys were tried.")
	}
	for _, failure := range failures {
		decrypts := func(gateway string) bool { return !slices.Contains(failure.Gateways, gateway) }
		// Vault may fail only for the moment, so a failure does not show that a gateway is dispensable.
		needed := failure.Key.InVault() || slices.ContainsFunc(a.StoppingGateways, decrypts)
		if needed && !slices.ContainsFunc(a.RemainingGateways, decrypts) {
			a.Reasons = append(a.Reasons, fmt.Sprintf("Some objects could not be read, because %s.", failure.Text()))
		}
	}
	a.Ok = len(a.Reasons) == 0
	return a, nil
}

// TestDisks has all datanodes write to their disks and look for deleted files. A later Status includes their findings.
func (c *Client) TestDisks(ctx context.Context) error {
	_, err := c.submit(ctx, ompb.New(&ompb.GetStatus{TestDisks: true}))
	return err
}

// Announcement describes a gateway that takes requests.
type Announcement struct {
	Name            string // host name and port
	IP              string // see ompb.AnnounceGateway
	Machine, BootID string
	HasVault        bool
	FailingKeys     []string // see ompb.AnnounceGateway
	KeyFileChanged  bool     // likewise
	Keys            []string // the fingerprints of its keys of server-side encryption
	Waits           Waits

	TrialID     string         // of the KeyTrial that the gateway answers, if any
	TrialErrors []string       // one for each key of that trial; "": the gateway has unwrapped the key
	Rewrap      RewrapProgress // the answer to KeyTrial.RewrapFrom

	RootName            string    // the access key of the root credentials
	RootPasswordChanged time.Time // zero: never, or unknown
}

// Waits says for what the requests of a gateway have been waiting in the last seconds.
type Waits struct {
	Memory     bool
	Processors bool
	Datanodes  []string // ids
	Local      bool     // the datanodes run in the gateway's process
}

// KeyTrial asks a gateway whether it can unwrap some data keys.
type KeyTrial struct {
	ID   string // "": om has no question
	Keys []DataKey
	// RewrapFrom, if it is set, asks for a call of RewrapStep instead.
	RewrapFrom RewrapPosition
}

// AnnounceGateway tells om that a gateway takes requests. The returned trial may ask the gateway to try or to rewrap
// some data keys. A later announcement must carry the results.
func (c *Client) AnnounceGateway(ctx context.Context, a Announcement) (KeyTrial, error) {
	op := &ompb.AnnounceGateway{Name: a.Name, Machine: a.Machine, BootId: a.BootID, FeatureLevel: ompb.FeatureLevel,
		Ip: a.IP, HasVault: a.HasVault, FailingKeys: a.FailingKeys, KeyFileChanged: a.KeyFileChanged,
		WaitsForMemory: a.Waits.Memory, WaitsForDatanodes: a.Waits.Datanodes, HasLocalDatanodes: a.Waits.Local,
		WaitsForProcessors: a.Waits.Processors,
		SlowDatanodes:      c.Outliers().Slow(),
		RootName:           a.RootName,
		RootPasswordNs:     toNS(a.RootPasswordChanged),
		EncryptionKeys:     a.Keys,
		Answer:             &ompb.KeyTrialAnswer{Id: a.TrialID, Errors: a.TrialErrors, Rewrap: a.Rewrap}}
	resp, err := c.submit(ctx, ompb.New(op))
	if err != nil {
		return KeyTrial{}, err
	}
	trial := KeyTrial{ID: resp.GetKeyTrial().GetId(), RewrapFrom: resp.GetKeyTrial().GetRewrapFrom()}
	for _, key := range resp.GetKeyTrial().GetKeys() {
		trial.Keys = append(trial.Keys, dataKeyFrom(key))
	}
	return trial, nil
}

// GatewaysShareRootPassword reports whether every running gateway with root credentials has the password that was set
// at the time changed. It is false if no gateway runs.
func (c *Client) GatewaysShareRootPassword(ctx context.Context, changed time.Time) (bool, error) {
	gateways, err := c.RunningGateways(ctx)
	for _, g := range gateways {
		if g.RootName != "" && g.RootPasswordNs != toNS(changed) {
			return false, nil
		}
	}
	return len(gateways) > 0, err
}

// RunningGateways returns the last announcement of each gateway that takes requests.
func (c *Client) RunningGateways(ctx context.Context) ([]*ompb.AnnounceGateway, error) {
	state, err := c.BackupState(ctx, &ompb.GetBackupState{WantGateways: true})
	return state.GetGateways(), err
}
