package server

import (
	"maps"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
)

const openIDPrefix = "MINIO_IDENTITY_OPENID_"

// openIDSettings are the properties of MinIO's identity provider that have a setting with the same name.
var openIDSettings = []string{
	"CONFIG_URL", "CLIENT_ID", "CLIENT_SECRET", "CLAIM_NAME", "ROLE_POLICY", "SCOPES", "DISPLAY_NAME", "REDIRECT_URI",
}

// singleSignOn adds the settings for MinIO's identity provider. The names of its variables may end with an id, such as
// _KEYCLOAK. A variable that would have no effect is an error, because these variables decide who has which rights.
func (e *environment) singleSignOn(set map[string]string) error {
	names := slices.Sorted(maps.Keys(e.values))
	for _, name := range names {
		id, ok := strings.CutPrefix(name, openIDPrefix+"CONFIG_URL")
		if !ok {
			continue
		}
		if err := e.identityProvider(id, set); err != nil {
			return err
		}
	}
	for _, name := range names {
		hasNoEffect := strings.HasPrefix(name, openIDPrefix) && !e.read[name]
		if hasNoEffect && !isOff(e.get(name)) {
			return cli.Usagef("%s is not supported, or its provider has no %sCONFIG_URL: "+
				"see docs/guides/single-sign-on.md", name, openIDPrefix)
		}
	}
	return nil
}

// identityProvider reads the variables that end with id, and adds their settings unless the provider is disabled.
func (e *environment) identityProvider(id string, set map[string]string) error {
	get := func(property string) string { return e.get(openIDPrefix + property + id) }
	// These two are read only so that singleSignOn does not refuse them.
	get("COMMENT")
	get("REDIRECT_URI_DYNAMIC") // without REDIRECT_URI, browsers always return to the address that they came from
	// Read the variables of a disabled provider too, because singleSignOn refuses those that were never read.
	found := map[string]string{}
	for _, property := range openIDSettings {
		if value := get(property); value != "" {
			found["mini.s3g.openid."+strings.ToLower(strings.ReplaceAll(property, "_", "."))] = value
		}
	}
	switch enable := get("ENABLE"); {
	case isOff(enable):
		return nil
	case enable != "" && !isOn(enable):
		return cli.Usagef("%sENABLE%s must be on or off", openIDPrefix, id)
	case set["mini.s3g.openid.config.url"] != "":
		return cli.Usagef("%sCONFIG_URL%s names a second identity provider, but single sign-on supports one: "+
			"see docs/guides/single-sign-on.md", openIDPrefix, id)
	}
	maps.Copy(set, found)
	return nil
}
