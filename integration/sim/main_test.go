package sim

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestMain(m *testing.M) {
	testenv.CheapPasswords()
	m.Run()
}
