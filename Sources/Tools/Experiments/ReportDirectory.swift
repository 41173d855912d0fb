import Console

/// Creates the directory of `--report`. Call it before a long run, so that a bad path fails early.
func makeReportDirectory(_ path: String, for command: String) throws {
    try LocalFiles.naming(command, "--report \(path)", hint: "choose a directory that exists or can be created") {
        try LocalFiles.makeDirectory(path)
    }
}
