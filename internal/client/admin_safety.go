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

// checkStopWithKeys is like checkStop, but also objects to the stop if the remaining gateways could not decrypt some
// objects. earlier is the answer that checkStop has already given for the same names.
func (c *Client) checkStopWithKeys(ctx context.Context, names []string,
	earlier *ompb.StopAnswer) (*ompb.StopAnswer, error) {
	failures, err := c.UnusableKeys(ctx)
	if err != nil {
		return nil, err
	}

	// Testing the keys takes long in a large store, so the earlier answer may be out of date.
	answer, err := c.checkStop(ctx, names)
	if err != nil {
		return nil, err
	}
	// om lists the stopping gateways only if one of them might hold a key that no other gateway has.
	mayLoseKeys := len(answer.GetStoppingGateways()) > 0
	if !answer.GetOk() || !mayLoseKeys {
		return answer, nil
	}

	// The test of the keys is valid only for the gateways that were running when the test began.
	if !slices.Equal(answer.RemainingGateways, earlier.RemainingGateways) {
		reason := "A gateway has started or stopped while the encryption keys were tried."
		answer.Reasons = append(answer.Reasons, reason)
	}
	for _, failure := range failures {
		if stopMayLoseKey(answer, failure) {
			reason := fmt.Sprintf("Some objects could not be read, because %s.", failure.Text())
			answer.Reasons = append(answer.Reasons, reason)
		}
	}
	answer.Ok = len(answer.Reasons) == 0
	return answer, nil
}

// stopMayLoseKey reports whether a stop may take away the last gateway that can use an encryption key. failure names
// the key, and the gateways that have failed to use it in a test.
func stopMayLoseKey(stop *ompb.StopAnswer, failure *ompb.KeyFailure) bool {
	canUseKey := func(gateway string) bool { return !slices.Contains(failure.Gateways, gateway) }
	if slices.ContainsFunc(stop.RemainingGateways, canUseKey) {
		return false
	}
	if slices.ContainsFunc(stop.StoppingGateways, canUseKey) {
		return true
	}

	// No gateway can use the key, so the stop normally makes nothing worse. A key in Vault is the exception: Vault may
	// just be down, and once it is back, the stopping gateways may be the only ones with access.
	return failure.Key.InVault()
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

// AnnounceGateway tells om that a gateway is serving requests, and reports the gateway's state.
//
// om may reply with a task for the gateway, called a KeyTrial: to test whether it can decrypt the data keys of some
// objects, or to re-encrypt such keys. The gateway sends the results in a later announcement. If there is no task, the
// trial's ID is "".
func (c *Client) AnnounceGateway(ctx context.Context, gateway Announcement) (KeyTrial, error) {
	op := &ompb.AnnounceGateway{
		Name:         gateway.Name,
		Ip:           gateway.IP,
		Machine:      gateway.Machine,
		BootId:       gateway.BootID,
		FeatureLevel: ompb.FeatureLevel,

		// What slows the gateway down.
		WaitsForMemory:     gateway.Waits.Memory,
		WaitsForProcessors: gateway.Waits.Processors,
		WaitsForDatanodes:  gateway.Waits.Datanodes,
		HasLocalDatanodes:  gateway.Waits.Local,
		SlowDatanodes:      c.Outliers().Slow(),

		// Its credentials and encryption keys.
		RootName:       gateway.RootName,
		RootPasswordNs: toNS(gateway.RootPasswordChanged),
		HasVault:       gateway.HasVault,
		EncryptionKeys: gateway.Keys,
		FailingKeys:    gateway.FailingKeys,
		KeyFileChanged: gateway.KeyFileChanged,

		// The results of its previous task.
		Answer: &ompb.KeyTrialAnswer{Id: gateway.TrialID, Errors: gateway.TrialErrors, Rewrap: gateway.Rewrap},
	}
	resp, err := c.submit(ctx, ompb.New(op))
	if err != nil {
		return KeyTrial{}, err
	}

	task := resp.GetKeyTrial()
	trial := KeyTrial{ID: task.GetId(), RewrapFrom: task.GetRewrapFrom()}
	for _, key := range task.GetKeys() {
		trial.Keys = append(trial.Keys, dataKeyFrom(key))
	}
	return trial, nil
}

// GatewaysShareRootPassword reports whether all running gateways use a certain root password, which is identified by
// the time when it was set. Gateways without root credentials are ignored. The result is false if no gateway is
// running.
func (c *Client) GatewaysShareRootPassword(ctx context.Context, passwordSetAt time.Time) (bool, error) {
	gateways, err := c.RunningGateways(ctx)
	if err != nil {
		return false, err
	}
	for _, gateway := range gateways {
		hasRootCredentials := gateway.RootName != ""
		if hasRootCredentials && gateway.RootPasswordNs != toNS(passwordSetAt) {
			return false, nil
		}
	}
	return len(gateways) > 0, nil
}

// GatewayWithoutShares returns the name of a running gateway whose release does not know shared folders, or "".
func (c *Client) GatewayWithoutShares(ctx context.Context) (string, error) {
	gateways, err := c.RunningGateways(ctx)
	for _, gateway := range gateways {
		if gateway.FeatureLevel < ompb.SharedFolderLevel {
			return gateway.Title(), nil
		}
	}
	return "", err
}

// RunningGateways returns the last announcement of each gateway that takes requests.
func (c *Client) RunningGateways(ctx context.Context) ([]*ompb.AnnounceGateway, error) {
	state, err := c.BackupState(ctx, &ompb.GetBackupState{WantGateways: true})
	return state.GetGateways(), err
}
