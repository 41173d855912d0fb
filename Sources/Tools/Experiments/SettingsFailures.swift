import Comparison
package import Console
import SettingsFiles
import Workloads

/// Runs `body`. If a settings file is invalid or a name is unknown, throws the `failure` made from the error's description.
package func readingSettings<Value>(_ body: () throws -> Value, failure: (String) -> CommandFailure) throws -> Value {
    do {
        return try body()
    } catch let error as SettingsError {
        throw failure(error.description)
    } catch let error as UnknownSetting {
        throw failure(error.description)
    }
}
