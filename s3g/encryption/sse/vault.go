package sse

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
)

// VaultConfig holds the settings for the transit engine of a HashiCorp Vault (or OpenBao).
type VaultConfig struct {
	Address   string // URL, as VAULT_ADDR
	Mount     string // path of the transit engine, by default "transit"
	Prefix    string // added to the key names in requests, so that clients cannot use other keys
	Key       string // for requests without a key; "": they need one
	TokenFile string // read for every call, because an agent may renew the token

	Authorities *x509.CertPool // that may sign the certificate of Vault; nil: the system's
}

// Errors of a Vault. Any other error means that it could not be reached.
var (
	ErrKMSKey    = errors.New("sse: the KMS has no such key")
	ErrKMSDenied = errors.New("sse: the KMS refuses")
)

// Vault wraps the data keys of SSE-KMS with the transit engine of Vault. It is safe for concurrent use. The
// token needs `update` on encrypt/*, decrypt/* and hmac/* of the mount. With `create`, requests can create the
// keys that they name.
type Vault struct {
	cfg  VaultConfig
	base *url.URL
	http *http.Client

	// checksums has the name of each key with which Vault has encrypted, and the last checksum that was seen.
	checksums sync.Map

	token       atomic.Pointer[tokenState]       // nil until KeepToken has asked Vault
	certificate atomic.Pointer[x509.Certificate] // of Vault; nil without TLS
}

// vaultTimeout limits a call, because a PUT waits for it.
const vaultTimeout = 10 * time.Second

// idleConnections lets concurrent calls, as in a rewrap, use their connections again.
const idleConnections = 32

// NewVault checks the configuration. It does not call Vault.
func NewVault(cfg VaultConfig) (*Vault, error) {
	base, err := url.Parse(cfg.Address)
	if err != nil || !isWebURL(base) {
		return nil, errors.New("sse: the address of Vault is not a URL")
	}
	if cfg.TokenFile == "" {
		return nil, fmt.Errorf("sse: Vault at %s needs a token file", base.Host)
	}
	if _, err := os.Stat(cfg.TokenFile); err != nil {
		return nil, fmt.Errorf("sse: the token of Vault: %w", err)
	}
	transport := authorities.Transport(cfg.Authorities)
	transport.MaxIdleConnsPerHost = idleConnections
	client := &http.Client{Timeout: vaultTimeout, Transport: transport}
	return &Vault{cfg: cfg, base: base, http: client}, nil
}

func isWebURL(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	return isHTTP && u.Host != ""
}

// keyName matches names that are valid for keys in Vault and in the path of a URL.
var keyName = regexp.MustCompile(`^[A-Za-z0-9_-][A-Za-z0-9._-]{0,127}$`)

// VaultWrapped is a data key that Vault has encrypted.
type VaultWrapped struct {
	Ciphertext []byte
	// KeyID names Vault's key for clients and for Unwrap. Wrap sets the id even if the call fails.
	KeyID string
	// KeyChecksum differs between the versions of a key, and between keys that have had the same name.
	KeyChecksum string
}

// wrapAttempts allows for the first use of a key, and for one rotation during that use.
const wrapAttempts = 3

// Wrap encrypts a data key with Vault's key keyID, or with the default key if keyID is empty. keyID may also be an ARN
// or an alias in AWS's form. Unwrap must be given the same encryptionContext, which may be empty.
//
// The result includes a checksum that identifies the version of Vault's key. Fetching the checksum is a separate call,
// and the key may be rotated between the calls. So Wrap repeats the encryption until it has seen the same checksum both
// before and after.
func (v *Vault) Wrap(ctx context.Context, keyID, encryptionContext string,
	key DataKey) (result VaultWrapped, err error) {
	result.KeyID = cmp.Or(keyID, v.cfg.Key)
	name := VaultKeyName(result.KeyID)

	// The checksum from an earlier Wrap saves a call. The first use of a key has none, and so takes two attempts.
	checksumBefore := v.lastChecksum(name)
	for range wrapAttempts {
		if result.Ciphertext, err = v.encrypt(ctx, result.KeyID, encryptionContext, key); err != nil {
			return result, err
		}

		// The key is evidently valid. If Vault refuses it from now on, NeedsOperator will not blame the client.
		v.noteKeyHasWorked(name)

		if result.KeyChecksum, err = v.checksum(ctx, result.KeyID); err != nil {
			return result, err
		}
		if result.KeyChecksum == checksumBefore {
			return result, nil
		}

		// The key was rotated, or this is its first use. Encrypt again, now that the checksum is known.
		checksumBefore = result.KeyChecksum
		v.checksums.Store(name, result.KeyChecksum)
	}
	return result, fmt.Errorf("sse: the key %q keeps changing in Vault", result.KeyID)
}

// unknownChecksum stands for the checksum of a key before Vault has returned one. It equals no real checksum.
const unknownChecksum = ""

// lastChecksum returns the checksum that Wrap has last seen for a key in Vault, or unknownChecksum.
func (v *Vault) lastChecksum(name string) string {
	if checksum, ok := v.checksums.Load(name); ok {
		return checksum.(string)
	}
	return unknownChecksum
}

// noteKeyHasWorked records that Vault has encrypted with a key, by making sure that the key has an entry in
// v.checksums. If Vault later refuses such a key, the problem is reported to the operator (see NeedsOperator).
func (v *Vault) noteKeyHasWorked(name string) { v.checksums.LoadOrStore(name, unknownChecksum) }

// NeedsOperator reports whether an error of Wrap is a problem for the operator, and not the mistake of a
// client. keyID is the KeyID in Wrap's result, where the default key is already filled in.
func (v *Vault) NeedsOperator(keyID string, err error) bool {
	name := VaultKeyName(keyID)
	// Wrap leaves an entry in v.checksums for every key with which Vault has encrypted.
	_, hasWorked := v.checksums.Load(name)
	isDefault := name != "" && name == VaultKeyName(v.cfg.Key)
	switch {
	case errors.Is(err, ErrKMSKey):
		// The key does not exist. Clients can name any key, but the default key is the operator's choice.
		return isDefault
	case errors.Is(err, ErrKMSDenied):
		// Clients can name forbidden keys too. But a refusal of a known good key points to the gateway's token.
		return isDefault || hasWorked
	}
	return err != nil
}

// resultPrefix begins Vault's ciphertexts and HMACs. Reads recognise Vault's keys by this prefix.
const resultPrefix = "vault:"

func (v *Vault) encrypt(ctx context.Context, keyID, encryptionContext string, key DataKey) ([]byte, error) {
	response, err := v.call(ctx, "encrypt", keyID, vaultRequest{
		Plaintext: base64.StdEncoding.EncodeToString(key[:]), AssociatedData: encryptionContext,
	})
	if err == nil && !strings.HasPrefix(response.Ciphertext, resultPrefix) {
		err = errors.New("sse: Vault's answer is not a ciphertext")
	}
	return []byte(response.Ciphertext), err
}

// checksum identifies the current version of a key by the HMAC of a fixed text.
func (v *Vault) checksum(ctx context.Context, keyID string) (string, error) {
	text := base64.StdEncoding.EncodeToString([]byte("Mini Ozone key checksum"))
	response, err := v.call(ctx, "hmac", keyID, vaultRequest{Input: text})
	if err == nil && !strings.HasPrefix(response.HMAC, resultPrefix) {
		err = errors.New("sse: Vault's answer is not an HMAC")
	}
	return keyChecksum(VaultKeyName(keyID), []byte(response.HMAC)), err
}

// VaultKeyName returns the name of the key in an id, which may be an ARN or an alias.
func VaultKeyName(keyID string) string { return keyID[strings.LastIndexByte(keyID, '/')+1:] }

// Unwrap decrypts the result of Wrap.
func (v *Vault) Unwrap(ctx context.Context, id, encryptionContext string, wrapped []byte) (key DataKey, err error) {
	response, err := v.call(ctx, "decrypt",
		id, vaultRequest{Ciphertext: string(wrapped), AssociatedData: encryptionContext})
	if err != nil {
		return key, err
	}
	raw, err := base64.StdEncoding.DecodeString(response.Plaintext)
	if err != nil || len(raw) != KeySize {
		return key, errors.New("sse: Vault's answer is not a key")
	}
	copy(key[:], raw)
	return key, nil
}

type vaultRequest struct {
	Input          string `json:"input,omitempty"`
	Plaintext      string `json:"plaintext,omitempty"`
	Ciphertext     string `json:"ciphertext,omitempty"`
	AssociatedData string `json:"associated_data,omitempty"` // base64, as the context is
}

type vaultResponse struct {
	HMAC       string `json:"hmac"`
	Plaintext  string `json:"plaintext"`
	Ciphertext string `json:"ciphertext"`
}

// call performs one transit operation with a key.
func (v *Vault) call(ctx context.Context, operation, keyID string, body vaultRequest) (vaultResponse, error) {
	name := VaultKeyName(keyID)
	if !keyName.MatchString(name) {
		return vaultResponse{}, fmt.Errorf("%w: %q", ErrKMSKey, keyID)
	}
	var answer struct {
		Data vaultResponse `json:"data"`
	}
	err := v.send(ctx, http.MethodPost, path.Join(v.cfg.Mount, operation, v.cfg.Prefix+name), body, &answer)
	return answer.Data, err
}
