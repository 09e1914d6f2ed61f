// Package coderules contains only tests. They check which packages may import each other, according
// to the layers in docs/design.md, and which words the project avoids. They need only the go command.
package coderules
