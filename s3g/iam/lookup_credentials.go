package iam

import (
	"cmp"
	"context"
	"crypto/hmac"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// Authenticate returns the caller whose requests are signed with an access key, and the secret to
// verify the signature with. sessionToken is "" for permanent keys; a session must not have expired
// when the request began. The error is an *s3err.Error with the code of S3, or ozerr.UserNotFound.
func (s *Service) Authenticate(ctx context.Context, accessKey, sessionToken string,
	began time.Time) (*Caller, string, error) {
	return s.authenticate(ctx, s.credential, accessKey, sessionToken, began)
}

// authenticate is Authenticate with the credentials that find returns.
func (s *Service) authenticate(ctx context.Context, find FindCredential, accessKey, sessionToken string,
	began time.Time) (*Caller, string, error) {
	if sessionToken != "" {
		return s.session(ctx, find, accessKey, sessionToken, began)
	}
	if s.IsRoot(accessKey) {
		return root(), s.cfg.RootSecretKey, nil
	}
	c, err := find(ctx, accessKey)
	if err != nil {
		return nil, "", err
	}
	state, err := s.dir.State(ctx, c.IAMVersion)
	if err != nil {
		return nil, "", err
	}
	caller := state.callerForKey(c, accessKey, s.now())
	if caller == nil { // deactivated since it was looked up
		return nil, "", s3err.InvalidAccessKeyID.WithField("AWSAccessKeyId", accessKey)
	}
	return caller, c.Secret, nil
}

// session returns the caller and the secret of a session.
func (s *Service) session(ctx context.Context, find FindCredential, accessKey, sealed string,
	began time.Time) (*Caller, string, error) {
	errInvalid := s3err.InvalidToken.WithField("Token-0", sealed)
	t, err := s.sealer.unseal(sealed)
	if err != nil || t.Key != accessKey {
		return nil, "", errInvalid
	}
	if began.Unix() >= t.Expires {
		return nil, "", s3err.ExpiredToken.WithField("Token-0", sealed)
	}
	base, err := s.sessionOwner(ctx, find, t)
	if err != nil {
		return nil, "", err
	}
	if base == nil || base.ID != t.ID { // a new user or role with the same name does not inherit sessions
		return nil, "", errInvalid
	}
	state, err := s.dir.State(ctx, anyVersion)
	if err != nil {
		return nil, "", err
	}
	if state.hasLockedOut(t) {
		return nil, "", errInvalid
	}
	// Disabling an access key ends its sessions for good, even if the key is enabled again.
	key := cmp.Or(t.Parent, t.FirstKey)
	// The key that began the session is either an additional key, or the name of its user.
	user := cmp.Or(state.AccessKeyOwner(key), state.Identity(User, key))
	if user != nil && t.Issued < user.Reactivated[key].Unix() {
		return nil, "", errInvalid
	}
	return state.session(base, t), t.secret, nil
}

// sessionOwner returns the user or the role that a session belongs to, or nil if the session has ended. A session ends
// when the access key that began it becomes inactive or gets another secret. A session of single sign-on ends when the
// settings change.
func (s *Service) sessionOwner(ctx context.Context, find FindCredential, t *token) (*Caller, error) {
	// Both fields name the permanent access key that began the session. A web identity has none.
	if key := cmp.Or(t.Parent, t.FirstKey); key != "" {
		// The key must be valid for every kind of session. But the session of a role belongs to the role, which is
		// looked up below.
		if user, err := s.sessionStarter(ctx, find, key, t); err != nil || t.Kind != roleSession {
			return user, err
		}
	}
	state, err := s.dir.State(ctx, anyVersion)
	if err != nil {
		return nil, err
	}
	if t.Kind == signOnSession {
		if !hmac.Equal(t.Proof, s.signOnProof()) {
			return nil, nil
		}
		return state.signOnCaller(t), nil
	}
	role := state.Identity(Role, t.Name)
	// A revocation sets this mark, which ends all sessions of roles that had begun until then.
	if role == nil || t.Issued <= state.marks[RoleSessionsMark].Time.Unix() {
		return nil, nil
	}
	return state.caller(role), nil
}

// sessionStarter returns the user of the access key that began a session. It fails if that key is no longer valid, or
// has another secret than the one whose digest is in t.Proof.
func (s *Service) sessionStarter(ctx context.Context, find FindCredential, key string, t *token) (*Caller, error) {
	user, secret, err := s.authenticate(ctx, find, key, "", s.now())
	if err != nil {
		return user, err
	}
	// The release candidate of Mini Ozone issued tokens for roles without a proof, and these stay valid.
	needsNoProof := t.Proof == nil && t.Kind == roleSession
	switch {
	case needsNoProof || hmac.Equal(t.Proof, s.sealer.proof(secret)):
		return user, nil
	case s.cfg.Outdated(key):
		// The session may have begun with a newer secret than the cached one. Outdated has dropped the cached secret,
		// so the second attempt asks om.
		return s.sessionStarter(ctx, find, key, t)
	}
	return nil, s3err.InvalidAccessKeyID.WithField("AWSAccessKeyId", t.Key)
}
