// Package secrets encrypts the secrets in om's state and answers requests for the S3 secrets of
// users. It is used in secure mode only.
package secrets

import (
	"context"
	"crypto/rand"
	"strings"
	"unicode"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	minSecret    = 8 // Ozone's
	maxSecret    = 256
	newSecretLen = 40 // AWS's
)

// newSecret returns a secret in the format of AWS: 40 random characters of 6 bits each.
func newSecret() string {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
	secret := make([]byte, newSecretLen)
	_, _ = rand.Read(secret) // never fails, see crypto/rand
	for i, random := range secret {
		secret[i] = alphabet[int(random)%len(alphabet)] // unbiased, because 64 divides 256
	}
	return string(secret)
}

// Service answers requests for secrets.
type Service struct {
	Sealer Sealer
	Node   *raftnode.Node
}

// Answer handles GetSecret, which reads, creates, sets or revokes a user's secret. The response contains the secret in
// plain text. Logs, rows and errors never do.
func (s *Service) Answer(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	if s.Sealer.aead == nil {
		return nil, ozerr.New(ozerr.NotSupported,
			"there are S3 secrets only in secure mode (ozone.security.enabled=true)")
	}
	op := req.GetGetSecret()
	if op.Action == ompb.GetSecret_VERIFY {
		// A gateway needs the secret to verify a client's signature. All other actions change the secret.
		return s.plainSecret(ctx, op.Name, op.AlsoInactive)
	}

	change, err := s.changeOfSecret(op)
	if err != nil {
		return nil, err
	}
	// om recognizes a retry by the client's id and sequence number, so pass them on. A retry then gets the secret that
	// the first attempt has stored, instead of making the change again.
	resp, err := s.Node.Change(ctx, &ompb.Request{
		ClientId: req.ClientId, Sequence: req.Sequence, AckedBelow: req.AckedBelow, RequestId: req.RequestId,
		User: req.User, Actor: req.Actor, AccessKey: req.AccessKey, Op: &ompb.Request_SetUser{SetUser: change},
	})
	if err != nil {
		return nil, err
	}
	return s.responseWithPlainSecret(resp.GetUser(), resp.GetUser().GetSealedSecret())
}

// changeOfSecret returns the change that creates, sets or revokes a user's secret. The change goes into the raft log,
// so the secret in it is sealed (encrypted).
func (s *Service) changeOfSecret(op *ompb.GetSecret) (*ompb.SetUser, error) {
	change := &ompb.SetUser{Name: op.Name}
	switch op.Action {
	case ompb.GetSecret_GET: // the user asks to be issued a secret, which fails if there is one already
		change.IfNoSecret = true
		change.SealedSecret = s.Sealer.Seal(op.Name, newSecret())
	case ompb.GetSecret_SET:
		if err := checkSecret(op.Secret); err != nil {
			return nil, err
		}
		change.MustExist = op.MustExist
		change.IfNoSecret = op.IfNoSecret
		change.SealedSecret = s.Sealer.Seal(op.Name, op.Secret)
	case ompb.GetSecret_REVOKE:
		change.MustExist = true
		// An empty secret revokes the old one, whereas nil would keep it.
		change.SealedSecret = []byte{}
	default:
		return nil, ozerr.New(ozerr.InvalidRequest, "no such action on secrets: %d", op.Action)
	}
	return change, nil
}

func checkSecret(secret string) error {
	if len(secret) < minSecret || len(secret) > maxSecret {
		return ozerr.New(ozerr.InvalidArgument, "a secret has %d to %d characters", minSecret, maxSecret)
	}
	// As on MinIO, a secret may be a passphrase in any language. A space at an end is a mistake in pasting.
	if strings.ContainsFunc(secret, unicode.IsControl) || secret != strings.TrimSpace(secret) {
		return ozerr.New(ozerr.InvalidArgument, "a secret has no control characters, and no space at its ends")
	}
	return nil
}

// plainSecret returns the secret of the access key name in plain text, so that a gateway can verify a signature.
func (s *Service) plainSecret(ctx context.Context, name string, alsoInactive bool) (*ompb.Response, error) {
	if err := s.Node.ReadIndex(ctx); err != nil {
		return nil, err
	}
	key, err := s.Node.Read(func(tx *table.Txn) state.AccessKey {
		return state.FindAccessKey(tx, name, alsoInactive)
	})
	if err != nil {
		return nil, err
	}
	if len(key.Sealed) == 0 {
		return nil, ozerr.New(ozerr.UserNotFound, "there is no user %s with a secret", name)
	}
	secret, err := s.Sealer.Open(name, key.Sealed)
	if err != nil {
		return nil, err
	}
	return &ompb.Response{Result: &ompb.Response_User{User: &ompb.UserInfo{
		Name: key.User, IamVersion: key.Version, HasSecret: true, Secret: secret,
	}}}, nil
}

// SealAccessKeys returns a copy of a ChangeIAM request in which the secrets of new access keys are encrypted. Each
// secret is bound to the id of its access key, and cannot be decrypted under another id.
func (s *Service) SealAccessKeys(req *ompb.Request) (*ompb.Request, error) {
	req = proto.CloneOf(req)
	for _, d := range req.GetChangeIam().Documents {
		for _, k := range d.GetKeys() {
			if k.SealedSecret != nil {
				return nil, ozerr.New(ozerr.PermissionDenied, "only the metadata server itself sets sealed secrets")
			}
			if k.Secret == "" {
				continue // the request sets no new secret for this key
			}
			if err := checkSecret(k.Secret); err != nil {
				return nil, err
			}
			// A store in open mode has no cipher. Its gateways accept any secret, so the secret is simply dropped.
			if s.Sealer.aead != nil {
				k.SealedSecret = s.Sealer.Seal(k.Id, k.Secret)
			}
			k.Secret = ""
		}
	}
	return req, nil
}

// responseWithPlainSecret returns a response with the user, and with the decrypted secret if there is one.
func (s *Service) responseWithPlainSecret(u *ompb.UserInfo, sealed []byte) (*ompb.Response, error) {
	response := &ompb.UserInfo{
		Name: u.GetName(), CanonicalId: u.GetCanonicalId(), DisplayName: u.GetDisplayName(), Email: u.GetEmail(),
		CreatedNs: u.GetCreatedNs(), ModifiedNs: u.GetModifiedNs(), HasSecret: len(sealed) > 0,
	}
	if len(sealed) > 0 {
		var err error
		if response.Secret, err = s.Sealer.Open(u.GetName(), sealed); err != nil {
			return nil, err
		}
	}
	return &ompb.Response{Result: &ompb.Response_User{User: response}}, nil
}
