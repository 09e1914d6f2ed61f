package mc

import (
	"context"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/conf"
)

func (s *session) newShareCommand() *cobra.Command {
	download := s.shareCommand("download", "Print URLs with which anyone can read the objects", downloadURL)
	var recursive bool
	upload := s.shareCommand("upload", "Print commands with which anyone can store the objects",
		func(ctx context.Context, t target, age time.Duration) (string, error) {
			if recursive && t.lacksSlash() && !strings.HasSuffix(t.key, "*") {
				t.key += "/"
			} else if recursive {
				t.key = strings.TrimRight(t.key, "*")
			}
			return curlForUpload(ctx, t, age, recursive)
		})
	upload.Flags().BoolVarP(&recursive, "recursive", "r", false,
		"allow any object in the folder KEY or, with a * at its end, any name that begins so")
	return group("share", "Create URLs for people without credentials", download, upload)
}

// shareCommand returns a command that prints what share returns for each object.
func (s *session) shareCommand(name, short string,
	share func(ctx context.Context, t target, lifetime time.Duration) (string, error)) *cobra.Command {
	var expire string
	cmd := s.bucketCommand(name+" ALIAS/BUCKET/KEY...", short, func(ctx context.Context, t target) error {
		lifetime, err := conf.ParseDuration(expire)
		if err != nil {
			return err
		}
		shared, err := share(ctx, t, lifetime)
		if err != nil {
			return err
		}
		object := t.EndpointURL().JoinPath(t.bucket, t.key).String()
		d := document{"url": object, "share": shared, "timeLeft": lifetime}
		return s.print(d, "URL: %s\nExpire: %s\nShare: %s\n\n", object, lifetime, shared)
	})
	cmd.Flags().StringVarP(&expire, "expire", "E", "168h", "`time` until they expire, such as 30m, 12h or 7d")
	return cmd
}

// downloadURL returns a URL with which anyone can read an object.
func downloadURL(ctx context.Context, t target, lifetime time.Duration) (string, error) {
	// Signing alone would succeed for a missing object too.
	if _, err := t.StatObject(ctx, t.bucket, t.key, minio.StatObjectOptions{}); err != nil {
		return "", err
	}
	link, err := t.PresignedGetObject(ctx, t.bucket, t.key, lifetime, url.Values{})
	if err != nil {
		return "", err
	}
	return link.String(), nil
}

// curlForUpload returns a command with which anyone can store an object, or any object below a prefix.
func curlForUpload(ctx context.Context, t target, lifetime time.Duration, isPrefix bool) (string, error) {
	form := minio.NewPostPolicy()
	key := t.key
	allowKey := form.SetKey
	isFolder := key == "" || strings.HasSuffix(key, "/")
	if isPrefix || isFolder {
		key += "<NAME>" // for the user to fill in
		allowKey = form.SetKeyStartsWith
	}
	bucketErr := form.SetBucket(t.bucket)
	keyErr := allowKey(t.key)
	expiryErr := form.SetExpires(time.Now().UTC().Add(lifetime))
	if err := errors.Join(bucketErr, keyErr, expiryErr); err != nil {
		return "", err
	}
	address, fields, err := t.PresignedPostPolicy(ctx, form)
	if err != nil {
		return "", err
	}
	fields["key"] = key
	curl := "curl " + address.String()
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		// With -F, curl would read a file for a value that begins with @ or <, and cut the value at a semicolon.
		curl += " --form-string " + cli.ShellQuote(name+"="+fields[name])
	}
	return curl + " -F file=@<FILE>", nil // S3 expects the file as the last field
}
