package cli

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/internal/datafolder"
)

// Parsed returns the value of a flag that sets *to with parse. The help shows kind, and text as the default.
func Parsed[T any](to *T, kind, text string, parse func(string) (T, error)) pflag.Value {
	return &parsed[T]{to, kind, text, parse}
}

// parsed implements pflag.Value.
type parsed[T any] struct {
	to         *T
	kind, text string
	parse      func(string) (T, error)
}

func (p *parsed[T]) Set(text string) (err error) {
	p.text = text
	*p.to, err = p.parse(text)
	return err
}

func (p *parsed[T]) String() string { return p.text }

func (p *parsed[T]) Type() string { return p.kind }

// FolderFlag defines a flag that stores the path of a folder for data in *dir.
func FolderFlag(f *pflag.FlagSet, dir *string, name, usage string) {
	f.Var(Parsed(dir, "string", "", datafolder.ParseOne), name, usage)
}

// PositiveFlag defines a flag that stores a number of at least 1 in *n. value is the default.
func PositiveFlag[T int | int64](f *pflag.FlagSet, n *T, name, shorthand string, value T, usage string) {
	*n = value
	f.VarP(Parsed(n, "int", fmt.Sprint(value), func(text string) (T, error) {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			return 0, errors.New("want a positive number")
		}
		return T(n), nil
	}), name, shorthand, usage)
}
