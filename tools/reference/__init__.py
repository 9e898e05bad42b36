"""The pages of tools/reference-doc. Each function of a page returns its blocks of Markdown."""
