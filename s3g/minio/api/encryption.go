package api

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"

	"github.com/secure-io/sio-go"

	"github.com/mini-ozone/mini-ozone/internal/security/passwordkey"
)

// Documents with secrets are encrypted. Client and server derive the key from the secret key of the caller, which
// both know. An encrypted document consists of a salt, one byte for the algorithm, a nonce, and the text as a stream
// of package sio.
const (
	saltSize  = 32
	nonceSize = 8
	headSize  = saltSize + 1 + nonceSize
)

// The algorithms.
const (
	argon2AESGCM = iota
	argon2ChaCha20Poly1305
)

const argon2Passes = 1

// ErrSecret is the error for a document that was not encrypted with this secret.
var ErrSecret = errors.New("the document is not encrypted with the secret key of the caller")

// stream returns the stream cipher for a salt and an algorithm. Deriving its key needs 64 MiB of memory.
func stream(secret string, salt []byte, algorithm byte) (*sio.Stream, error) {
	var aead sio.Algorithm
	switch algorithm {
	case argon2ChaCha20Poly1305:
		aead = sio.ChaCha20Poly1305
	case argon2AESGCM:
		aead = sio.AES_256_GCM
	default:
		return nil, ErrSecret
	}
	return aead.Stream(passwordkey.Derive(secret, salt, argon2Passes))
}

// Decrypt decrypts a document of MinIO's admin API with the caller's secret. The document consists of a salt, one byte
// for the algorithm, a nonce, and the ciphertext.
func Decrypt(secret string, encrypted []byte) ([]byte, error) {
	if len(encrypted) < headSize {
		return nil, ErrSecret
	}
	cipher, err := stream(secret, encrypted[:saltSize], encrypted[saltSize])
	if err != nil {
		return nil, err
	}
	nonce := encrypted[saltSize+1 : headSize]
	text, err := io.ReadAll(cipher.DecryptReader(bytes.NewReader(encrypted[headSize:]), nonce, nil))
	if err != nil {
		return nil, ErrSecret
	}
	return text, nil
}

// Encrypt encrypts a request or response body of MinIO's admin API, with a key that is derived from the caller's secret
// key. The result consists of a random salt, one byte for the algorithm, a random nonce, and the ciphertext.
func Encrypt(secret string, plaintext []byte) ([]byte, error) {
	header := make([]byte, headSize)
	_, _ = rand.Read(header) // never fails, see crypto/rand
	salt := header[:saltSize]
	header[saltSize] = argon2AESGCM
	nonce := header[saltSize+1:]

	cipher, err := stream(secret, salt, argon2AESGCM)
	if err != nil {
		return nil, err
	}
	ciphertext, err := io.ReadAll(cipher.EncryptReader(bytes.NewReader(plaintext), nonce, nil))
	return append(header, ciphertext...), err
}
