package usertext

import (
	"errors"
	"strings"
)

// ParseBool reads the spellings of Hadoop, MinIO and YAML, in any case. It ignores quotes. Everything else is an
// error, so that no spelling of "off" can mean on.
func ParseBool(text string) (bool, error) {
	switch strings.ToLower(Unquote(Trim(text))) {
	case "true", "t", "on", "yes", "1", "enabled":
		return true, nil
	case "false", "f", "off", "no", "0", "disabled":
		return false, nil
	}
	return false, errors.New("want true or false, or on or off")
}
