package fs

import (
	"cmp"
	"fmt"
	"path"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
)

// location is a path in the store: the root, a volume, a bucket, or something in a bucket.
type location struct {
	cli.URI
	root     string // scheme and authority as they were given, "" if there were none
	inBucket bool   // the root is a bucket (o3fs)
}

// parse parses a path such as /volume/bucket/key, ofs://om/volume/bucket/key, s3://bucket/key or
// o3fs://bucket.volume[.om]/key.
func parse(arg string) (location, error) {
	scheme, rest, ok := strings.Cut(arg, "://")
	if !ok || strings.Contains(scheme, "/") { // a plain path, whose key may contain "://"
		return location{}.at(arg), nil
	}
	authority, rest, _ := strings.Cut(rest, "/")
	p := location{root: scheme + "://" + authority}
	switch scheme {
	case "ofs", "o3":
		p.Host = authority
		return p.at(rest), nil
	case "s3", "s3a":
		if authority == "" {
			return location{}, fmt.Errorf("%s: expected s3://bucket/path", arg)
		}
		p.inBucket = true
		p.Volume = cli.S3Volume
		p.Bucket = authority
		p.Key = strings.TrimPrefix(path.Clean("/"+rest), "/")
		return p, nil
	case "o3fs":
		parts := strings.SplitN(authority, ".", 3)
		if len(parts) < 2 {
			return location{}, fmt.Errorf("%s: expected o3fs://bucket.volume/path", arg)
		}
		if len(parts) == 3 {
			p.Host = parts[2]
		}
		p.inBucket = true
		p.Volume = parts[1]
		p.Bucket = parts[0]
		p.Key = strings.TrimPrefix(path.Clean("/"+rest), "/")
		return p, nil
	}
	return location{}, fmt.Errorf("%s: unknown scheme; use /volume/bucket/path, s3://, ofs:// or o3fs://", arg)
}

// omOf returns the om that the paths name, "" if none does. A command works with only one.
func omOf(args []string) (host string, err error) {
	for _, arg := range args {
		p, _ := parse(arg) // the verb reports an invalid path
		host = cmp.Or(host, p.Host)
		if p.Host != "" && p.Host != host {
			return "", cli.Usagef(
				"the paths name different metadata servers, %s and %s; use one command for each", host, p.Host)
		}
	}
	return host, nil
}

// at returns the location of an absolute path below the root.
func (p location) at(name string) location {
	name = strings.TrimPrefix(path.Clean("/"+name), "/")
	p.Volume, name, _ = strings.Cut(name, "/")
	p.Bucket, p.Key, _ = strings.Cut(name, "/")
	return p
}

// withKeyOf returns p, which was parsed from arg, with the key exactly as arg spells it, minus trailing slashes.
//
// Parsing cleans a path, so /vol/bucket/a//b yields the key a/b. In S3, however, a//b and a/b are different objects.
func (p location) withKeyOf(arg string) location {
	bucket := p
	bucket.Key = ""
	beforeKey := strings.TrimSuffix(bucket.String(), "/") + "/"
	isInsideBucket := p.Key != "" // a volume or a bucket has no key to respell
	if key, ok := strings.CutPrefix(arg, beforeKey); ok && isInsideBucket {
		p.Key = strings.TrimRight(key, "/")
	}
	return p
}

// child returns the location of something in this folder.
func (p location) child(name string) location {
	switch {
	case p.Volume == "":
		p.Volume = name
	case p.Bucket == "":
		p.Bucket = name
	default:
		if p.Key != "" {
			p.Key += "/"
		}
		p.Key += strings.TrimSuffix(name, "/")
	}
	return p
}

// parent returns the folder that contains this location.
func (p location) parent() location {
	switch {
	case p.Key != "":
		// With the added slash, the parent of the key "a" is "" and not ".".
		p.Key = strings.TrimPrefix(path.Dir("/"+p.Key), "/")
	case p.Bucket != "":
		p.Bucket = ""
	default:
		p.Volume = ""
	}
	return p
}

// String returns the path with the scheme and the authority that the user has typed, which are in p.root.
func (p location) String() string {
	if p.inBucket { // the root names the bucket already, as s3://photos does
		return p.root + "/" + p.Key
	}
	text := p.root + "/" + p.Volume
	for _, part := range []string{p.Bucket, p.Key} {
		if part != "" {
			text += "/" + part
		}
	}
	return text
}

// base returns the last part of the path.
func (p location) base() string {
	return cmp.Or(p.Key[strings.LastIndexByte(p.Key, '/')+1:], p.Bucket, p.Volume, "/")
}

// problem is an error in Hadoop's words, which scripts look for.
type problem string

func (p problem) Error() string { return string(p) }

const (
	errNotFound    = problem("No such file or directory")
	errExists      = problem("File exists")
	errFolder      = problem("Is a directory")
	errNoFolder    = problem("Is not a directory")
	errNotEmpty    = problem("Directory is not empty")
	errAborted     = problem("Delete aborted at user request.")
	errTooHigh     = problem("Cannot create file under root or volume.")
	errPattern     = problem("No such file or directory; only *, ? and [] in the last part of a path are patterns")
	errNoFileName  = problem("Skipped objects whose keys begin or end with a slash; use an S3 client for them")
	errRespelled   = problem("No key is spelled like this; write the path without //, . and .. to delete its files")
	errSpecialFile = problem("Skipped a pipe or a device; name it on its own to store what it delivers")
	errOtherBucket = problem("Keys cannot move to another bucket; use -cp and -rm")
)

// pathError adds a path to an error.
func pathError(path any, err error) error { return fmt.Errorf("`%s': %w", path, err) }
