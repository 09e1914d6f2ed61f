// Package example shows how another module uses ozonetest. Run it with "go test" in this folder.
package example

import (
	"net/http"
	"testing"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

func TestCreateBucket(t *testing.T) {
	store := ozonetest.Start(t, ozonetest.Datanodes(3))
	request, err := http.NewRequest(http.MethodPut, store.Endpoint()+"/photos", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Fatalf("CreateBucket answered %s, want 200", response.Status)
	}
}

func TestCreateUser(t *testing.T) {
	if secret := ozonetest.Start(t, ozonetest.Secure()).Secret(t, "alice"); secret == "" {
		t.Fatal("alice has no secret key")
	}
}
