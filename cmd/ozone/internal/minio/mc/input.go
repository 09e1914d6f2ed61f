package mc

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// The sizes of the largest documents that a store accepts, in bytes.
const (
	maxCORS          = 64 << 10
	maxAdminDocument = 256 << 10 // such as the policy of a user or of a key
	maxBucketSetting = 2 << 20   // a policy with its white space, or lifecycle rules
	maxArchive       = 16 << 20
)

// readPolicy returns the JSON in a file. It refuses an empty file, which a failed command leaves behind, because no
// policy means no Deny for a bucket, and no limit for a key.
func readPolicy(path string, limit int64) (json.RawMessage, error) {
	text, err := usertext.ReadFile(path, limit)
	if err != nil {
		return nil, err
	}
	if usertext.Trim(string(text)) == "" {
		return nil, fmt.Errorf("%s is empty, but must contain a policy", path)
	}
	if err := json.Unmarshal(text, new(json.RawMessage)); err != nil {
		return nil, fmt.Errorf("%s is not a policy in JSON: %w", path, err)
	}
	return text, nil
}

// keys returns the access key and the secret key in args. Those that args lacks come from standard input.
func (s *session) keys(args []string) (accessKey, secretKey string, err error) {
	names := []string{"access key", "secret key"}
	read, err := usertext.ReadSecrets(s.in, s.errs, names[len(args):]...)
	if err != nil {
		return "", "", err
	}
	keys := slices.Concat(args, read)
	for i, name := range names {
		if keys[i], err = usertext.Secret(keys[i]); err != nil {
			return "", "", fmt.Errorf("the %s: %w", name, err)
		}
	}
	return keys[0], keys[1], nil
}
