// Package access finds out who sends a request (authenticate.go) and decides what the caller may do
// (authorize.go, side_effects.go). Package authz defines the rules. This package collects what they need.
package access

import (
	"context"
	"crypto/x509"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/access/guessing"
	"github.com/mini-ozone/mini-ozone/s3g/cache"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/sigv4"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// Security holds the settings of access control.
type Security struct {
	// Secure requires that requests are signed by a user, and enforces permissions. Otherwise
	// the gateway is in open mode: any access key, or none, has full access.
	Secure        bool   `conf:"ozone.security.enabled"`
	RootAccessKey string `conf:"mini.s3g.root.access.key"`
	RootSecretKey string `conf:"mini.s3g.root.secret.key"`
	// AdminKey encrypts the tokens of temporary credentials, and gives access to the admin pages.
	// Without one, temporary credentials are valid only at the gateway that issued them, and only
	// the health page is available in secure mode.
	AdminKey []byte
	SigV2    bool     `conf:"mini.s3g.sigv2.enabled"`
	Domains  []string `conf:"ozone.s3g.domain.name"`
	Region   string   `conf:"mini.s3g.region"`
	// CacheBytes is the capacity of the cache for each kind of bucket document.
	CacheBytes int64

	SingleSignOn iam.SingleSignOn
	Authorities  *x509.CertPool // that may sign the certificate of an identity provider; nil: the system's
}

// Control finds out who sends a request, and decides what the caller may do.
type Control struct {
	Security
	store       storage.Store
	IAM         *iam.Service
	credentials *cache.Users[client.Credential] // by access key; secure mode
	usersByName *cache.Users[client.User]       // by name; secure mode
	Policies    *cache.Documents[*authz.Policy]
	// Granted is called for each permission that a request gets; may be nil. Tests compare them with what it changes.
	Granted func(r *request.Request, q *authz.Question)

	caughtUpWith atomic.Uint64 // a value of store.SeenIAMVersion after which IAM has been read

	signingKeys *sigv4.KeyCache
	Guesses     *guessing.Brake
}

// New returns the access control for store. guessBrake slows down clients that try to guess a secret key.
func New(cfg Security, store storage.Store, guessBrake *guessing.Brake) (*Control, error) {
	lookUpUser := func(ctx context.Context, name string) (client.User, error) {
		return store.GetUser(ctx, client.UserQuery{Name: name})
	}
	a := &Control{
		Security:    cfg,
		store:       store,
		Policies:    cache.NewDocuments(client.DocumentPolicy, store, cfg.CacheBytes, parsePolicy),
		credentials: cache.NewUsers(store.Credential, time.Now),
		usersByName: cache.NewUsers(lookUpUser, time.Now),
		signingKeys: sigv4.NewKeyCache(),
		Guesses:     guessBrake,
	}

	iamConfig := iam.Config{
		RootAccessKey: cfg.RootAccessKey,
		RootSecretKey: cfg.RootSecretKey,
		SingleSignOn:  cfg.SingleSignOn,
		Authorities:   cfg.Authorities,
		Now:           time.Now,
		// All gateways share the admin key, so a session token that is encrypted with it is valid at each of them.
		SessionKey: cfg.AdminKey,
		// A cached secret must not be combined with rights that are newer than the secret.
		Changed: a.credentials.Invalidate,
	}
	var err error
	a.IAM, err = iam.New(store, iamConfig, a.credentials.Get)
	return a, err
}
