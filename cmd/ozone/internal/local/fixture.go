package local

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/internal/conf"
)

func isFixture(flags *pflag.FlagSet) bool { return flags.Lookup("fixture").Value.String() == "true" }

// setFixtureFlags sets the flags for which --fixture stands, unless the user has given them.
func setFixtureFlags(flags *pflag.FlagSet) error {
	implied := map[string]string{"s3g-port": "0", "om-port": "0"}
	if !flags.Changed("data-dir") { // whoever names a folder expects the data to stay
		implied["ephemeral"] = "true"
	}
	for name, value := range implied {
		if flags.Changed(name) {
			continue
		}
		if err := flags.Set(name, value); err != nil {
			return err
		}
	}
	return nil
}

// printVariables prints one line of JSON: the environment variables that lead AWS's SDKs to the store.
func printVariables(w io.Writer, endpoint string, c *conf.Config) {
	region := regionOf(c)
	line, _ := json.Marshal(map[string]string{ // strings always encode
		"AWS_ENDPOINT_URL":      endpoint, // for STS and IAM
		"AWS_ENDPOINT_URL_S3":   endpoint,
		"AWS_ACCESS_KEY_ID":     c.String("mini.s3g.root.access.key"),
		"AWS_SECRET_ACCESS_KEY": c.String("mini.s3g.root.secret.key"),
		"AWS_SESSION_TOKEN":     "", // replaces the token of a developer who is signed in to AWS
		"AWS_SECURITY_TOKEN":    "", // its older name, which boto3 prefers
		"AWS_REGION":            region,
		"AWS_DEFAULT_REGION":    region,
	})
	fmt.Fprintf(w, "%s\n", line)
}
