package secrets

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"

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

	further []Sealer // have the keys that only decrypt
}

// NewSealer returns a Sealer with secret keys of 32 bytes. The first key encrypts, and all keys decrypt.
func NewSealer(key []byte, further ...[]byte) (s Sealer, _ error) {
	for _, furtherKey := range further {
		other, err := NewSealer(furtherKey)
		if err != nil {
			return Sealer{}, err
		}
		s.further = append(s.further, other)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return Sealer{}, err
	}
	// Each sealed secret carries this name, which identifies its key without revealing it.
	name := sha256.Sum256(append([]byte("mini-ozone secret key "), key...))
	s.name = name[:keyNameBytes]
	s.aead, err = cipher.NewGCM(block)
	return s, err
}

// FurtherKeyNames is like SecretKeyName for the keys that only decrypt.
func (s Sealer) FurtherKeyNames() (names [][]byte) {
	for _, other := range s.further {
		names = append(names, other.name)
	}
	return names
}

// usesFirstKey reports whether the first key has encrypted a secret.
func (s Sealer) usesFirstKey(sealed []byte) bool {
	return keyNameOf(sealed) == hex.EncodeToString(s.name)
}

// keyFor returns the key that has encrypted a secret, or nil.
func (s Sealer) keyFor(sealed []byte) cipher.AEAD {
	for _, key := range append([]Sealer{s}, s.further...) {
		if key.usesFirstKey(sealed) {
			return key.aead
		}
	}
	return nil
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
	// The ciphertext follows a head of one format byte, the name of the key, and the nonce.
	head := 1 + keyNameBytes + s.aead.NonceSize()
	if len(sealed) < head || sealed[0] != sealFormat {
		return "", ozerr.New(ozerr.Internal,
			"the secret of user %s is in a form this metadata server does not know", user)
	}
	key := s.keyFor(sealed)
	if key == nil {
		return "", ozerr.New(ozerr.Internal,
			"the secret of user %s was sealed with another secret key than this metadata server's: "+
				"all metadata servers need the same file ozone.om.s3.secret.key.file", user)
	}
	nonce := sealed[1+keyNameBytes : head]
	// The user's name is authenticated too, so that one user's secret cannot be used for another.
	secret, err := key.Open(nil, nonce, sealed[head:], []byte(user))
	if err != nil {
		return "", ozerr.New(ozerr.Internal, "the secret of user %s is damaged", user)
	}
	return string(secret), nil
}
