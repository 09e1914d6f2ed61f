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

// Encrypt returns the document for a text.
func Encrypt(secret string, text []byte) ([]byte, error) {
	head := make([]byte, headSize) // the salt, one byte for the algorithm, and the nonce
	_, _ = rand.Read(head)         // never fails, see crypto/rand
	head[saltSize] = argon2AESGCM
	cipher, err := stream(secret, head[:saltSize], argon2AESGCM)
	if err != nil {
		return nil, err
	}
	encrypted, err := io.ReadAll(cipher.EncryptReader(bytes.NewReader(text), head[saltSize+1:], nil))
	return append(head, encrypted...), err
}
