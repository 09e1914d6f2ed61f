package mc

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/internal/storeurl"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/internal/transfer"
	"github.com/mini-ozone/mini-ozone/internal/usertext"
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
	content, err := usertext.ReadFile(s.configPath(), usertext.MaxFile)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	} else if err != nil {
		return nil, err
	}
	err = json.Unmarshal(content, c)
	if c.Version != configVersion { // its stores are in other fields, which would be missed, and lost on saving
		return nil, fmt.Errorf("%s has version %q, but this mc reads only version %s: "+
			`move the file away, and add its stores again with "mc alias set"`,
			s.configPath(), c.Version, configVersion)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", s.configPath(), err)
	}
	if c.Aliases == nil { // the file has null
		c.Aliases = map[string]alias{}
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
	if value := usertext.Trim(s.getenv("MC_HOST_" + name)); value != "" {
		a, err := aliasOf(value)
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

// aliasOf returns the store at an address, with the keys in that address.
func aliasOf(address string) (alias, error) {
	u, err := storeurl.Parse(address)
	if err == nil && u.Path != "" {
		err = errors.New("it must not have a path")
	}
	if err != nil {
		return alias{}, fmt.Errorf("this is not the URL of a store, such as http://localhost:9000: %w", err)
	}
	return alias{URL: u.Endpoint(), AccessKey: u.AccessKey, SecretKey: u.Secret, SessionToken: u.SessionToken}, nil
}

// parsePathStyle returns on if the bucket is named in the path of a URL, off if in its host, or auto.
func parsePathStyle(text string) (string, error) {
	if word := strings.ToLower(usertext.Trim(text)); word == "auto" || word == "" {
		return "auto", nil
	}
	isOn, err := usertext.ParseBool(text)
	switch {
	case err != nil:
		return "", fmt.Errorf("the path style %q is none of on, off and auto", text)
	case isOn:
		return "on", nil
	}
	return "off", nil
}

// connect returns a client for the store. Without keys its requests are not signed.
func (s *session) connect(a alias, retries int) (*minio.Client, error) {
	u, err := storeurl.Parse(a.URL)
	if err != nil {
		return nil, fmt.Errorf("the URL of the alias in %s is invalid: %w", s.configPath(), err)
	}
	style, err := parsePathStyle(a.Path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.configPath(), err)
	}
	transport, err := minio.DefaultTransport(u.Scheme == "https")
	if err != nil {
		return nil, err
	}
	if transport.TLSClientConfig, err = s.tlsConfig(); err != nil {
		return nil, err
	}
	transport.MaxIdleConnsPerHost = 2 * transfer.AtOnce // a copy may use one connection to read, and one to write
	lookup := minio.BucketLookupAuto
	switch style {
	case "on":
		lookup = minio.BucketLookupPath
	case "off":
		lookup = minio.BucketLookupDNS
	}
	return minio.New(u.Host, &minio.Options{
		Creds: credentials.NewStaticV4(a.AccessKey, a.SecretKey, a.SessionToken), Secure: u.Scheme == "https",
		Transport:    conditionalWrites{rewinding{narrowing{patientWithCopies(transport), &s.group}, s.rewindsTo, a}},
		BucketLookup: lookup, MaxRetries: retries,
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
	var api string
	style := "auto"
	cmd := command(name+" ALIAS URL [ACCESSKEY SECRETKEY]",
		"Name a store; without keys in the arguments they are read from standard input, a line each",
		func(ctx context.Context, args []string) error {
			a, err := aliasOf(usertext.Trim(args[1]))
			switch {
			case err != nil:
				return err
			case a.AccessKey != "":
				return errors.New("write the keys after the URL, not in it")
			case len(args) == 3:
				return errors.New("an access key needs a secret key")
			}
			if a.AccessKey, a.SecretKey, err = s.keys(args[2:]); err != nil {
				return err
			}
			a.API = api
			a.Path = style
			err = s.setAlias(ctx, args[0], a)
			wasTrimmed := len(args) == 4 && args[3] != a.SecretKey
			if wasTrimmed && minio.ToErrorResponse(err).Code == "SignatureDoesNotMatch" {
				a.SecretKey = args[3] // other clients can give a secret a space at its end
				err = s.setAlias(ctx, args[0], a)
			}
			return err
		})
	cmd.Aliases = []string{"s"}
	cmd.Flags().StringVar(&api, "api", "S3v4", "`version` of the signatures; this mc always uses S3v4")
	cmd.Flags().Var(cli.Parsed(&style, "string", style, parsePathStyle), "path",
		"`on` if the bucket is always in the path, off if in the host name")
	return cmd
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
