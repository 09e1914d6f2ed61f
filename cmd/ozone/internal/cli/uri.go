package cli

import (
	"net"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketname"
)

// URI is an argument that names a volume, a bucket or a key. The forms are Ozone's, and S3's:
//
//	o3://host:port/volume/bucket/key   an om by host and port
//	o3://host/volume/bucket/key        … by host, on the default port
//	o3:///volume/bucket/key            the configured om
//	/volume/bucket/key                 likewise
//	volume/bucket/key                  likewise
//	s3://bucket/key                    the same as /s3v/bucket/key
//	bucket                             the same as /s3v/bucket, where a bucket is expected
//
// Everything after the bucket's slash is the key, byte for byte: "?", "#", "%" and further
// slashes have no special meaning.
type URI struct {
	Host                string // "host", "host:port" or "" for the configured om
	Volume, Bucket, Key string
}

// parseURI splits s3://bucket/key, o3://host/volume/bucket/key or /volume/bucket/key into its parts, of which the last
// ones may be missing. It does not check names, because om does.
func parseURI(s string) (URI, error) {
	var a URI
	rest := s
	scheme, after, hasScheme := cutScheme(s)
	if scheme == "s3" || scheme == "s3a" {
		if strings.Trim(after, "/") == "" {
			return a, badURI(s, "the bucket name is empty")
		}
		rest = S3Volume + "/" + after
	} else if hasScheme {
		if err := checkScheme(scheme, s); err != nil {
			return a, err
		}
		a.Host, rest, _ = strings.Cut(after, "/")
		if err := checkHost(a.Host, s); err != nil {
			return URI{}, err
		}
	}
	rest = strings.TrimLeft(rest, "/")
	a.Volume, rest, _ = strings.Cut(rest, "/")
	a.Bucket, a.Key, _ = strings.Cut(rest, "/")
	if a.Bucket == "" && a.Key != "" {
		return URI{}, badURI(s, "the bucket name is empty")
	}
	return a, nil
}

// cutScheme splits "scheme://rest". A colon after the first slash is part of a key.
func cutScheme(s string) (scheme, rest string, ok bool) {
	scheme, rest, ok = strings.Cut(s, "://")
	if !ok || strings.Contains(scheme, "/") {
		return "", s, false
	}
	return scheme, rest, true
}

func checkScheme(scheme, uri string) error {
	switch strings.ToLower(scheme) {
	case "o3":
		return nil
	case "http", "https":
		return badURI(uri,
			"the shell does not speak HTTP; use o3://host:port/volume/bucket/key, or an S3 client for the S3 endpoint")
	default:
		return badURI(uri, "unknown scheme "+scheme+"://; use s3:// or o3://")
	}
}

func checkHost(host, uri string) error {
	if !strings.Contains(host, ":") || strings.HasSuffix(host, "]") { // name, IPv4 or [IPv6]
		return nil
	}
	if _, port, err := net.SplitHostPort(host); err != nil || port == "" {
		return badURI(uri, "bad host:port "+host)
	}
	return nil
}

func badURI(uri, why string) error {
	return ozerr.New(ozerr.InvalidArgument, "invalid URI %s: %s", uri, why)
}

// ParseRoot parses an argument that names only an om, as in "volume list".
func ParseRoot(s string) (URI, error) {
	a, err := parseURI(s)
	if err == nil && a.Volume != "" {
		err = badURI(s, "only a metadata server may be named here, as in o3://host:port/")
	}
	return a, err
}

// parseAt parses an argument that must name a volume, a bucket or a key, as level says. With allowsPrefix, a prefix of
// keys may follow the name of a bucket.
func parseAt(s string, level Level, allowsPrefix bool) (URI, error) {
	a, err := parseURI(s)
	if err != nil {
		return a, err
	}
	if level >= BucketLevel && IsBareName(s) { // photos stands for /s3v/photos
		a.Bucket = a.Volume
		a.Volume = S3Volume
	}
	endsAtBucket := level == BucketLevel && !allowsPrefix
	switch {
	case a.Volume == "":
		err = badURI(s, "volume name is required")
	case level >= BucketLevel && a.Bucket == "":
		err = badURI(s, "bucket name is required")
	case level == KeyLevel && a.Key == "":
		err = badURI(s, "key name is required, as in s3://bucket/key or /volume/bucket/key")
	case level == VolumeLevel && a.Bucket != "":
		err = badURI(s, "delimiters (/) are not allowed in a volume name")
	case endsAtBucket && strings.Trim(a.Key, "/") != "":
		err = badURI(s, "delimiters (/) are not allowed in a bucket name")
	}
	return a, err
}

// IsBareName reports whether an argument is a single name, such as photos or photos/.
func IsBareName(s string) bool {
	name := strings.TrimSuffix(s, "/")
	return name != "" && !strings.Contains(name, "/")
}

// BucketName returns the name in photos or s3://photos, for commands that reach a bucket through S3.
func BucketName(s string) string {
	if name := strings.TrimPrefix(s, "s3://"); IsBareName(name) {
		return strings.TrimSuffix(name, "/")
	}
	return s
}

// ParseVolume parses an argument that must name a volume.
func ParseVolume(s string) (URI, error) { return parseAt(s, VolumeLevel, false) }

// ParseBucket parses an argument that must name a bucket.
func ParseBucket(s string) (URI, error) {
	a, err := parseAt(s, BucketLevel, false)
	a.Key = ""
	return a, err
}

// ParsePrefix parses an argument that must name a bucket and may continue with a prefix of
// keys.
func ParsePrefix(s string) (URI, error) { return parseAt(s, BucketLevel, true) }

// ParseKey parses an argument that must name a key.
func ParseKey(s string) (URI, error) { return parseAt(s, KeyLevel, false) }

// BucketRef returns the bucket for a call of the client.
func (a URI) BucketRef() client.BucketRef {
	return client.BucketRef{Volume: a.volume(), Bucket: a.Bucket}
}

// S3Volume stands for the buckets of all volumes that S3 clients can use.
const S3Volume = bucketname.S3Volume

// volume returns the volume for a call of the client, where "" stands for S3Volume.
func (a URI) volume() string {
	if a.Volume == S3Volume {
		return ""
	}
	return a.Volume
}

// KeyRef returns the key for a call of the client.
func (a URI) KeyRef() client.KeyRef {
	return client.KeyRef{BucketRef: a.BucketRef(), Key: a.Key}
}

// ParseS3Bucket parses an argument that names a bucket by its S3 name, or by volume and
// bucket.
func ParseS3Bucket(s string) (URI, error) {
	a, err := parseURI(s)
	isSingleName := a.Volume != "" && a.Bucket == "" // parseURI takes the first name for a volume
	if err == nil && isSingleName {
		a.Bucket = a.Volume
		a.Volume = ""
		return a, nil
	}
	return ParseBucket(s)
}
