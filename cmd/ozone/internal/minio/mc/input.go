package mc

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/minio/minio-go/v7/pkg/cors"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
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

// notInOrigin matches what no browser sends in an origin: a separator, or the slash that begins a path.
var notInOrigin = regexp.MustCompile(`[,;\s]|[^:/]/`)

// readCORS returns the rules in an XML file. It refuses what minio-go would drop, and values that a store accepts, as
// AWS does, although they match no request.
func readCORS(path string) (*cors.Config, error) {
	text, err := usertext.ReadXML(path, maxCORS)
	if err != nil {
		return nil, err
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, fmt.Errorf(`%s is empty; "mc cors remove" removes the rules`, path)
	}
	c, err := cors.ParseBucketCorsConfig(bytes.NewReader(text))
	if err == nil {
		err = s3xml.Unmarshal(text, new(s3xml.CORSConfiguration))
	}
	if err != nil {
		return nil, fmt.Errorf(`%s must be one XML document, as "mc cors set --help" shows it: %w`, path, err)
	}
	for _, r := range c.CORSRules {
		for _, values := range [][]string{r.AllowedOrigin, r.AllowedMethod, r.AllowedHeader, r.ExposeHeader} {
			for i := range values {
				values[i] = usertext.Trim(values[i])
			}
		}
		if i := slices.IndexFunc(r.AllowedOrigin, notInOrigin.MatchString); i >= 0 {
			return nil, fmt.Errorf("%s: %q matches no page: write one origin in each AllowedOrigin, without a path "+
				"or a final slash, such as https://www.example.com", path, r.AllowedOrigin[i])
		}
		for _, header := range r.AllowedHeader {
			if strings.ContainsAny(header, ",; \n") {
				return nil, fmt.Errorf("%s: %q matches no header: write one name in each AllowedHeader", path, header)
			}
		}
	}
	return c, nil
}

// thousands matches a number whose commas separate thousands, and its unit.
var thousands = regexp.MustCompile(`^[1-9]\d{0,2}(,\d{3})+([^\d,][^,]*)?$`)

// parseSize returns the bytes of a size such as 1.5GiB. The library drops every comma, so 0,5TB would be 5 TB.
func parseSize(text string) (uint64, error) {
	text = usertext.Trim(text)
	size, err := humanize.ParseBytes(text)
	if err != nil || (strings.Contains(text, ",") && !thousands.MatchString(text)) {
		return 0, fmt.Errorf("%q is not a size such as 500MB or 1.5GiB, with a point before the fraction", text)
	}
	return size, nil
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
