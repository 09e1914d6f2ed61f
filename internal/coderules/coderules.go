// Package coderules contains only tests. They check which packages may import each other, according
// to the layers in docs/design.md, which files may write versions, the length of lines, the links between
// documents, and that the server's environment variables are documented.
package coderules
