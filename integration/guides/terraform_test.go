package guides

import (
	"net/http"
	"regexp"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// TestTerraformRecipe sends the requests with which the AWS provider 6.46 was seen to create a bucket and read its tags.
func TestTerraformRecipe(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	recipe := application{heading: "Terraform"}.example(t)
	// The provider learns the account from either check. It then reads the tags from the host ACCOUNT.HOST, which has no
	// address, so that no answer of the store could help.
	for _, setting := range []string{"s3_use_path_style", "skip_credentials_validation", "skip_requesting_account_id"} {
		if !regexp.MustCompile(`(?m)^\s*` + setting + `\s*=\s*true$`).MatchString(recipe) {
			t.Errorf("without %s, the provider calls a host that does not exist", setting)
		}
	}

	store := ozonetest.Start(t, ozonetest.Secure(),
		ozonetest.Set("mini.s3g.root.access.key", "admin"), ozonetest.Set("mini.s3g.root.secret.key", "secret-password"))
	s3 := s3raw.New(store.Endpoint())
	s3.Sign = s3raw.SignAs("admin", "secret-password")
	s3.MustPut(t, "/photos", nil)
	if got := s3.Do(t.Context(), http.MethodGet, "/photos?tagging=", nil).Code(); got != "NoSuchTagSet" {
		t.Errorf("the tags of a new bucket are %q, want NoSuchTagSet", got)
	}
}
