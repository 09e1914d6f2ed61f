package chaos

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/security/blocktoken"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The only user of a run in secure mode.
const (
	secureUser   = "chaos"
	secureSecret = "not-a-secret-but-long-enough"
)

// secured creates the keys of a cluster in secure mode in dir, and adds their paths to conf. It returns
// the admin key.
func secured(dir string, conf map[string]string) ([]byte, error) {
	admin, secrets := filepath.Join(dir, "admin.key"), filepath.Join(dir, "secret.key")
	conf["ozone.security.enabled"], conf["ozone.admin.key.file"], conf["ozone.om.s3.secret.key.file"] = "true", admin, secrets
	key, _, err := keyfile.LoadOrCreate(admin)
	if err == nil {
		_, _, err = keyfile.LoadOrCreate(secrets)
	}
	return key, err
}

// makeUser creates the user with its secret.
func (s *storage) makeUser(ctx context.Context) error {
	_, err := s.change(ctx, ompb.New(&ompb.GetSecret{
		Name: secureUser, Action: ompb.GetSecret_SET, Secret: secureSecret}))
	return err
}

// token returns a block token for listing and reading a container. It is nil in open mode.
func (s *storage) token(ctx context.Context, container uint64) ([]byte, error) {
	if s.key == nil {
		return nil, nil
	}
	if s.minter == nil {
		keys, err := s.tokenKeys(ctx)
		if err != nil {
			return nil, err
		}
		s.minter = blocktoken.NewMinter(keys[0])
	}
	return s.minter.Read(&commonpb.BlockID{Container: container}, "chaos", time.Now().Add(time.Hour)), nil
}

// tokenKeys gets the keys of block tokens from an om, like a datanode that is not registered yet.
func (s *storage) tokenKeys(ctx context.Context) ([]*dnpb.TokenKey, error) {
	resp, err := s.om.Submit(ctx, ompb.New(&ompb.GetRoles{}))
	if err != nil {
		return nil, err
	}
	follows := map[string]bool{}
	for _, r := range resp.GetRoles().GetRoles() {
		follows[r.Address] = r.Role == "FOLLOWER"
	}
	err = errors.New("no om follows")
	for _, om := range s.om.OMs() {
		if !follows[om.Addr()] {
			continue
		}
		var response *dnpb.HeartbeatResponse
		if response, err = om.Heartbeat(ctx, &dnpb.Heartbeat{Node: &commonpb.Node{Id: "chaos", Address: "nowhere:1"}}); err != nil {
			continue
		}
		if len(response.TokenKeys) > 0 {
			return response.TokenKeys, nil
		}
		err = errors.New("an om has no keys of block tokens")
	}
	return nil, err
}
