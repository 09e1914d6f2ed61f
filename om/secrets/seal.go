package secrets

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// A sealed secret consists of 0x01, 8 bytes that identify the secret key, a nonce of 12 bytes, and
// the secret encrypted with AES-256-GCM. The user's name is additional data, so a row cannot be used
// for another user.
const (
	sealFormat   = 1
	keyNameBytes = 8
)

// Sealer encrypts and decrypts secrets. The zero value has no secret key and is used in open mode.
type Sealer struct {
	aead cipher.AEAD
	name []byte // of the secret key
}

// NewSealer returns a Sealer with a secret key of 32 bytes.
func NewSealer(key []byte) (Sealer, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return Sealer{}, err
	}
	aead, err := cipher.NewGCM(block)
	name := sha256.Sum256(append([]byte("mini-ozone secret key "), key...))
	return Sealer{aead: aead, name: name[:keyNameBytes]}, err
}

// SecretKeyName returns bytes that identify the secret key without revealing it, nil if there is none.
func (s Sealer) SecretKeyName() []byte { return s.name }

// Seal encrypts the secret of a user.
func (s Sealer) Seal(user, secret string) []byte {
	out := append([]byte{sealFormat}, s.name...)
	nonce := make([]byte, s.aead.NonceSize())
	_, _ = rand.Read(nonce) // never fails, see crypto/rand
	out = append(out, nonce...)
	return s.aead.Seal(out, nonce, []byte(secret), []byte(user))
}

// Open decrypts the secret of a user. It fails if the secret was encrypted with another secret key.
func (s Sealer) Open(user string, sealed []byte) (string, error) {
	head := 1 + keyNameBytes + s.aead.NonceSize()
	if len(sealed) < head || sealed[0] != sealFormat {
		return "", ozerr.New(ozerr.Internal,
			"the secret of user %s is in a form this metadata server does not know", user)
	}
	if string(sealed[1:1+keyNameBytes]) != string(s.name) {
		return "", ozerr.New(ozerr.Internal,
			"the secret of user %s was sealed with another secret key than this metadata server's: "+
				"all metadata servers need the same file ozone.om.s3.secret.key.file", user)
	}
	secret, err := s.aead.Open(nil, sealed[head-s.aead.NonceSize():head], sealed[head:], []byte(user))
	if err != nil {
		return "", ozerr.New(ozerr.Internal, "the secret of user %s is damaged", user)
	}
	return string(secret), nil
}
