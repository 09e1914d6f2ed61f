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

// singleSignOn translates MinIO's OpenID environment variables into settings, and adds them to set. A provider is
// found by its CONFIG_URL variable, whose name may end with an id, as in CONFIG_URL_KEYCLOAK. An OpenID variable that
// is still unread afterwards may be meant to restrict access. So it is an error, unless its value turns it off.
func (e *environment) singleSignOn(set map[string]string) error {
	names := slices.Sorted(maps.Keys(e.values))
	for _, name := range names {
		id, ok := strings.CutPrefix(name, openIDPrefix+"CONFIG_URL")
		if !ok {
			continue
		}
		if err := e.addIdentityProvider(id, set); err != nil {
			return err
		}
	}
	for _, name := range names {
		hasNoEffect := strings.HasPrefix(name, openIDPrefix) && !e.read[name]
		if hasNoEffect && !e.spells(name, false) {
			return cli.Usagef("%s is not supported, or its provider has no %sCONFIG_URL: "+
				"see docs/guides/single-sign-on.md", name, openIDPrefix)
		}
	}
	return nil
}

// addIdentityProvider adds the settings of one OpenID provider to settings, unless the provider is disabled. id is the
// suffix of the provider's variables, such as "_KEYCLOAK".
func (e *environment) addIdentityProvider(id string, settings map[string]string) error {
	// The server refuses to start if any OpenID variable is left unread. So read even those of a disabled provider.
	providerSettings := e.readIdentityProvider(id)

	switch {
	case !e.isOn(openIDPrefix+"ENABLE"+id, true):
		return nil
	case settings["mini.s3g.openid.config.url"] != "":
		return cli.Usagef("%sCONFIG_URL%s names a second identity provider, but single sign-on supports one: "+
			"see docs/guides/single-sign-on.md", openIDPrefix, id)
	}
	maps.Copy(settings, providerSettings)
	return nil
}

// readIdentityProvider translates the OpenID variables with the suffix id into settings. For example,
// MINIO_IDENTITY_OPENID_CLIENT_ID becomes mini.s3g.openid.client.id.
func (e *environment) readIdentityProvider(id string) map[string]string {
	settings := map[string]string{}
	for _, property := range openIDSettings {
		if value := e.get(openIDPrefix + property + id); value != "" {
			settings["mini.s3g.openid."+strings.ToLower(strings.ReplaceAll(property, "_", "."))] = value
		}
	}

	// Two more variables are accepted, but need no setting.
	e.markSupported(openIDPrefix + "COMMENT" + id)
	e.markSupported(openIDPrefix + "REDIRECT_URI_DYNAMIC" + id) // redirects are dynamic unless REDIRECT_URI is set
	return settings
}
