package mc

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
)

// alias is a store with credentials.
type alias struct {
	URL          string `json:"url"`
	AccessKey    string `json:"accessKey"`
	SecretKey    string `json:"secretKey"`
	SessionToken string `json:"sessionToken,omitempty"`
	API          string `json:"api"`
	Path         string `json:"path"`
}

// configuration is the content of config.json, which MinIO's client reads and writes too.
type configuration struct {
	Version string           `json:"version"`
	Aliases map[string]alias `json:"aliases"`
}

const configVersion = "10"

// configPath returns the path of config.json.
func (s *session) configPath() string {
	dir := cmp.Or(s.configDir, s.getenv("MC_CONFIG_DIR"), filepath.Join(cmp.Or(s.getenv("HOME"), "/"), ".mc"))
	return filepath.Join(dir, "config.json")
}

// load returns the configuration. A new one contains the alias local, as in MinIO's client.
func (s *session) load() (*configuration, error) {
	c := &configuration{Version: configVersion, Aliases: map[string]alias{
		"local": {URL: "http://localhost:9000", API: "S3v4", Path: "auto"},
	}}
	content, err := os.ReadFile(s.configPath())
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err == nil {
		err = json.Unmarshal(content, c)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", s.configPath(), err)
	}
	return c, nil
}

func (s *session) save(c *configuration) error {
	content, err := json.MarshalIndent(c, "", "\t")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(s.configPath()), 0o700); err != nil {
		return err
	}
	return atomicfile.ReplaceFile(s.configPath(), content, atomicfile.Sync)
}

// find looks up an alias: in the variable MC_HOST_name, or else in the configuration. It reports whether there is one.
func (s *session) find(name string) (alias, bool, error) {
	// "s3:" is the first part of s3://photos. As an unknown alias, it would make that path a folder on this machine.
	if name == "s3:" {
		return alias{}, false, errors.New(`mc works with several stores, so write ALIAS/BUCKET in place of ` +
			`s3://BUCKET; "mc alias list" shows the aliases`)
	}
	if value := s.getenv("MC_HOST_" + name); value != "" {
		a, err := parseHost(value)
		if err != nil {
			return a, false, fmt.Errorf("MC_HOST_%s: %w", name, err)
		}
		return a, true, nil
	}
	c, err := s.load()
	if err != nil {
		return alias{}, false, err
	}
	a, ok := c.Aliases[name]
	return a, ok, nil
}

// parseHost parses http://user:password@host:port or http://user:password:token@host:port. The
// password is not escaped: it may contain slashes and at signs.
func parseHost(s string) (alias, error) {
	scheme, rest, ok := strings.Cut(s, "://")
	if !ok || !isHTTP(scheme) {
		return alias{}, errors.New("expected http://user:password@host:port")
	}
	a := alias{URL: s}
	if keys, host, ok := strings.CutLast(rest, "@"); ok {
		a.URL = scheme + "://" + host
		user, passwordAndToken, _ := strings.Cut(keys, ":")
		a.AccessKey = user
		a.SecretKey, a.SessionToken, _ = strings.Cut(passwordAndToken, ":")
	}
	return a, nil
}

func isHTTP(scheme string) bool { return scheme == "http" || scheme == "https" }

// connect returns a client for the store. Without keys its requests are not signed.
func (s *session) connect(a alias, retries int) (*minio.Client, error) {
	u, err := url.Parse(a.URL)
	hasHost := err == nil && u.Host != ""
	if !hasHost || !isHTTP(u.Scheme) {
		return nil, fmt.Errorf("%q is not the URL of a store, such as http://localhost:9000", a.URL)
	}
	transport, err := minio.DefaultTransport(u.Scheme == "https")
	if err != nil {
		return nil, err
	}
	if transport.TLSClientConfig, err = s.tlsConfig(); err != nil {
		return nil, err
	}
	lookup := minio.BucketLookupAuto
	switch a.Path { // --path: whether the bucket is named in the path of a URL, or in its host
	case "on":
		lookup = minio.BucketLookupPath
	case "off":
		lookup = minio.BucketLookupDNS
	}
	return minio.New(u.Host, &minio.Options{
		Creds: credentials.NewStaticV4(a.AccessKey, a.SecretKey, a.SessionToken), Secure: u.Scheme == "https",
		Transport: conditionalWrites{rewinding{transport, s.rewindsTo, a}}, BucketLookup: lookup, MaxRetries: retries,
	})
}

// tlsConfig makes a client trust the authorities in the folder certs/CAs beside config.json, too.
func (s *session) tlsConfig() (*tls.Config, error) {
	trusted, err := authorities.Load(filepath.Join(filepath.Dir(s.configPath()), "certs", "CAs"))
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: trusted, InsecureSkipVerify: s.insecure}, err
}

func (s *session) newAliasCommand() *cobra.Command {
	return group("alias", "Manage the names of stores", s.newAliasSetCommand("set"), s.newAliasListCommand(),
		s.newAliasRemoveCommand())
}

// newConfigCommand returns the older form of alias: "config host add".
func (s *session) newConfigCommand() *cobra.Command {
	return group("config", "Older form of alias",
		group("host",
			"Older form of alias", s.newAliasSetCommand("add"), s.newAliasListCommand(), s.newAliasRemoveCommand()))
}

func (s *session) newAliasSetCommand(name string) *cobra.Command {
	a := alias{}
	cmd := command(name+" ALIAS URL [ACCESSKEY SECRETKEY]",
		"Name a store; without keys in the arguments they are read from standard input, a line each",
		func(ctx context.Context, args []string) error {
			a.URL = strings.TrimRight(args[1], "/")
			if len(args) == 2 {
				keys, err := s.readTwoLines()
				if err != nil {
					return err
				}
				args = append(args, keys...)
			}
			if len(args) != 4 {
				return errors.New("an access key needs a secret key")
			}
			a.AccessKey = args[2]
			a.SecretKey = args[3]
			return s.setAlias(ctx, args[0], a)
		})
	cmd.Aliases = []string{"s"}
	cmd.Flags().StringVar(&a.API, "api", "S3v4", "`version` of the signatures; this mc always uses S3v4")
	cmd.Flags().StringVar(&a.Path, "path", "auto", "`on` if the bucket is always in the path, off if in the host name")
	return cmd
}

// readTwoLines returns the first two lines of standard input, trimmed, with "" for a missing line.
func (s *session) readTwoLines() ([]string, error) {
	keys := make([]string, 2)
	lines := bufio.NewScanner(s.in)
	for i := range keys {
		if lines.Scan() {
			keys[i] = strings.TrimSpace(lines.Text())
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("cannot read the keys from standard input: %w", err)
	}
	return keys, nil
}

// setAlias saves the alias if the store accepts its keys. Scripts repeat the command until the
// store has started, so it makes only one attempt.
func (s *session) setAlias(ctx context.Context, name string, a alias) error {
	if strings.ContainsAny(name, "/ ") || name == "" {
		return fmt.Errorf("%q is not a valid alias", name)
	}
	const attempts = 1
	store, err := s.connect(a, attempts)
	if err != nil {
		return err
	}
	// The request only tests the keys. A store that misses the bucket, or denies access to it, has accepted them.
	const unlikely = "probe-for-mc-alias-set"
	_, err = store.GetBucketLocation(ctx, unlikely)
	code := minio.ToErrorResponse(err).Code
	keysAreValid := code == minio.NoSuchBucket || code == minio.AccessDenied
	if err != nil && !keysAreValid {
		return err
	}
	c, err := s.load()
	if err != nil {
		return err
	}
	c.Aliases[name] = a
	err = s.save(c)
	return s.printIfOK(err, "Added `%s` successfully.\n", name)
}

func (s *session) newAliasListCommand() *cobra.Command {
	return command("list [ALIAS]", "List the stores", func(_ context.Context, args []string) error {
		c, err := s.load()
		if err != nil {
			return err
		}
		names := slices.Sorted(maps.Keys(c.Aliases))
		if len(args) == 1 {
			if _, ok := c.Aliases[args[0]]; !ok {
				return noAlias(args[0])
			}
			names = args
		}
		for _, name := range names {
			a := c.Aliases[name]
			d := document{"alias": name, "URL": a.URL, "accessKey": a.AccessKey, "secretKey": a.SecretKey,
				"api": a.API, "path": a.Path}
			if err := s.print(d, "%s\n  URL       : %s\n  AccessKey : %s\n  API       : %s\n  Path      : %s\n\n",
				name, a.URL, a.AccessKey, a.API, a.Path); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *session) newAliasRemoveCommand() *cobra.Command {
	return command("remove ALIAS", "Remove the name of a store", func(_ context.Context, args []string) error {
		c, err := s.load()
		if err != nil {
			return err
		}
		if _, ok := c.Aliases[args[0]]; !ok {
			return noAlias(args[0])
		}
		delete(c.Aliases, args[0])
		err = s.save(c)
		return s.printIfOK(err, "Removed `%s` successfully.\n", args[0])
	})
}

func noAlias(name string) error {
	return fmt.Errorf("there is no alias %q; a bucket is written as ALIAS/BUCKET, and an alias is added with: "+
		"mc alias set %[1]s URL ACCESSKEY SECRETKEY", name)
}

// existingAlias is find for an alias that must exist.
func (s *session) existingAlias(name string) (alias, error) {
	a, ok, err := s.find(name)
	if err == nil && !ok {
		err = noAlias(name)
	}
	return a, err
}
