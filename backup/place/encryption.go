// Each file has a key of its own, which is derived from the key of the backup and the file's name. So a file cannot
// stand in for another. It is encrypted with AES-256-GCM in segments, whose nonces contain their number and whether
// they are the last. So they can be read one by one, but neither reordered nor cut off. A name is never used twice.

package place

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/crypto/argon2"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

// Segment is how many bytes of a file are encrypted together.
const Segment = 1 << 20

const (
	tagSize       = 16
	sealedSegment = Segment + tagSize

	keyFile     = "key"
	keyFormat   = 1
	maxKeyFile  = 4 << 10
	minPassword = 8
)

func segments(size int64) int64 { return max((size+Segment-1)/Segment, 1) }

func sealedSize(size int64) int64 { return size + segments(size)*tagSize }

// Buffer returns memory in which a file of up to size bytes can be encrypted.
func Buffer(size int) []byte { return make([]byte, 0, sealedSize(int64(size))) }

func newCipher(key []byte) cipher.AEAD {
	block, _ := aes.NewCipher(key) // these fail only for a key of another size
	aead, _ := cipher.NewGCM(block)
	return aead
}

func (p *Place) cipher(name string) cipher.AEAD {
	key, _ := hkdf.Key(sha256.New, p.key, nil, name, 32) // fails only for a very long key
	return newCipher(key)
}

func nonce(segment, size int64) []byte {
	n := binary.BigEndian.AppendUint64(make([]byte, 4, 12), uint64(segment))
	if segment == segments(size)-1 {
		n[0] = 1
	}
	return n
}

// seal encrypts a file in place. It begins at the end, because the segments move there to make room for their tags.
func seal(c cipher.AEAD, data []byte) []byte {
	size := int64(len(data))
	out := slices.Grow(data, int(sealedSize(size)-size))[:sealedSize(size)]
	for i := segments(size) - 1; i >= 0; i-- {
		to := out[i*sealedSegment:]
		n := copy(to, out[i*Segment:min((i+1)*Segment, size)])
		c.Seal(to[:0], nonce(i, size), to[:n], nil)
	}
	return out
}

// unseal decrypts consecutive segments of a file in place.
func unseal(c cipher.AEAD, sealed []byte, segment, size int64) (data []byte, ok bool) {
	data = sealed[:0]
	for part := range slices.Chunk(sealed, sealedSegment) {
		plain, err := c.Open(part[:0], nonce(segment, size), part, nil)
		if err != nil {
			return nil, false
		}
		data, segment = append(data, plain...), segment+1
	}
	return data, len(sealed) > 0
}

func passwordCipher(password string, salt []byte) cipher.AEAD {
	return newCipher(argon2.IDKey([]byte(password), salt, 3, 64<<10, 4, 32))
}

// readKey uses the oldest version of the key file, because all later ones are somebody else's.
func (p *Place) readKey(ctx context.Context, password string) error {
	data, err := p.files.get(ctx, keyFile, 0, maxKeyFile, true)
	if err != nil {
		return err
	}
	var k backuppb.Key
	if proto.Unmarshal(data, &k) != nil || k.Format != keyFormat {
		return fmt.Errorf("its file %q is damaged, or was written by a newer version", keyFile)
	}
	if p.key, _ = unseal(passwordCipher(password, k.Salt), k.Sealed, 0, 32); p.key == nil {
		return fmt.Errorf("the password is wrong, or the file %q is damaged", keyFile)
	}
	return nil
}

func (p *Place) createKey(ctx context.Context, password string) error {
	if len(password) < minPassword {
		return fmt.Errorf("the password needs at least %d characters", minPassword)
	}
	switch files, err := p.files.list(ctx, ""); {
	case err != nil:
		return err
	case len(files) > 0:
		return errors.New(`it has no file "key", but is not empty: put that file back, or choose an empty place`)
	}
	key, k := make([]byte, 32), &backuppb.Key{Format: keyFormat, Salt: []byte(rand.Text())}
	_, _ = rand.Read(key) // never fails, see crypto/rand
	k.Sealed = seal(passwordCipher(password, k.Salt), key)
	data, err := proto.Marshal(k)
	if err == nil {
		err = p.files.put(ctx, keyFile, data, time.Time{})
	}
	if err != nil {
		return err
	}
	return p.readKey(ctx, password) // another writer may have been first
}
