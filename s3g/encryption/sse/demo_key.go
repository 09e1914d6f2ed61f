package sse

import (
	"encoding/base64"
	"strings"
)

// demoKey is the default key of compose/ozones3, which everybody can read in this repository.
const demoKey = "a public key, for demo use only."

// DemoKeyLine is the demo key as the setting has it, for advice that can be typed.
func DemoKeyLine() string { return "demo:" + base64.StdEncoding.EncodeToString([]byte(demoKey)) }

// IsWrappedByDemoKey reports whether the keyring has Compose's demo key, under any id, and has wrapped a data key with
// it. The keyring may be nil.
func (k *Keyring) IsWrappedByDemoKey(kind, id, encryptionContext string, wrapped []byte) bool {
	name := strings.TrimPrefix(id, kmsARNPrefix)
	if !k.has(name, []byte(demoKey)) {
		return false
	}
	// A secret key may have the same id, so only a trial tells.
	demo := Keyring{keys: map[string][][]byte{name: {[]byte(demoKey)}}}
	return demo.Try(kind, id, encryptionContext, wrapped) == nil
}
